"""Remembers what the queues held and deserved before a replay's figures begin, so that their means can leave it out.

Only the whole trace shows when the figures begin (``results/start.py``): with the first job, or with the first job that
has GPUs. Keeping every batch of a ``ShareLog`` would take too much memory, so only those around these two times stay.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gangsched.replay.playing.deserved import Array


class Integrals(NamedTuple):
    """One queue's integrals by resource, in natural units × nanoseconds."""

    allocated: Mapping[str, float] = {}
    deserved: Mapping[str, float] = {}


class Batch(NamedTuple):
    """The instants from ``begins`` on. ``amounts`` is by queue, allocated or deserved, resource and instant."""

    begins: int
    spans: NDArray[np.int64]
    queues: Sequence[str]
    resources: Sequence[str]
    amounts: Array
    before: Mapping[str, Integrals]

    @property
    def ends(self) -> int:
        return self.begins + int(self.spans.sum())

    def integrals_until(self, time: int) -> dict[str, Integrals]:
        elapsed = max(0, min(time, self.ends) - self.begins)
        lengths = np.diff(np.minimum(self.spans.cumsum(), elapsed), prepend=0)
        result = dict(self.before)
        for queue, parts in zip(self.queues, (self.amounts @ lengths).tolist(), strict=True):
            earlier = self.before.get(queue, Integrals())
            result[queue] = Integrals(*map(self._added, earlier, parts))
        return result

    def _added(self, earlier: Mapping[str, float], amounts: Sequence[float]) -> dict[str, float]:
        later = zip(self.resources, amounts, strict=True)
        return {**earlier, **{name: earlier.get(name, 0) + amount for name, amount in later}}


class EarlyShares:
    """Keeps the batches up to the first job's start, and the one in which a queue first asks for GPUs."""

    def __init__(self) -> None:
        self._batches: list[Batch] = []
        self._has_started_a_job = False
        self._has_asked_for_gpus = False

    @property
    def is_complete(self) -> bool:
        return self._has_started_a_job and self._has_asked_for_gpus

    def add(self, batch: Batch, *, has_started_a_job: bool, asks_for_gpus: bool) -> None:
        if not self._has_started_a_job or asks_for_gpus:
            self._batches.append(batch)
        self._has_started_a_job = has_started_a_job
        self._has_asked_for_gpus |= asks_for_gpus

    def until(self, time: int) -> dict[str, Integrals]:
        """Return each queue's integrals up to ``time``. Between two kept batches, the later one's beginning counts."""
        for batch in self._batches:
            if time <= batch.ends or batch is self._batches[-1]:
                return batch.integrals_until(time)
        return {}
