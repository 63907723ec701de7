"""Tracks which jobs have been tried since the cluster last changed. A run is over when all of them have."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from gangsched.engine.cluster.waiting_pods import WaitingPods
from gangsched.engine.model.decisions import Bind, Evict
from gangsched.engine.model.report import CycleReport
from gangsched_framework.objects import EntityKey
from gangsched_framework.status import Code


def wait_of(pod_key: str) -> EntityKey:
    """Return the key that ``Tried`` holds if a run need not await the end of this pod's wait at Permit."""
    return EntityKey(f"permit/{pod_key}")


class Tried:
    """The keys of the entities that need no further attempt until something changes.

    A pod that waits at Permit takes a node and may give it back, so the other jobs get another attempt each time. That
    alone could go on for ever. Therefore only the first ``waits`` waits of each pod count, until a pod is bound or
    evicted.
    """

    def __init__(self, waits: int) -> None:
        self._most_waits = waits
        self._refused: dict[EntityKey, None] = {}
        self._waits: dict[str, int] = {}
        self.out_of_waits: dict[EntityKey, None] = {}

    def __contains__(self, key: object) -> bool:
        return key in self._refused or key in self.out_of_waits

    def __iter__(self) -> Iterator[EntityKey]:
        return chain(self._refused, self.out_of_waits)

    def __len__(self) -> int:
        return len(self._refused) + len(self.out_of_waits)

    def add(self, entity: EntityKey) -> None:
        """Note an attempt that has changed nothing."""
        self._refused[entity] = None

    def clear(self) -> None:
        """Give every refused job another attempt."""
        self._refused.clear()

    def forget_waits(self) -> None:
        """Let every pod wait again, because the cluster has changed."""
        self._waits.clear()
        self.out_of_waits.clear()

    def count_present_waits(self, waiting: WaitingPods) -> None:
        """Count the waits that began before this run."""
        for each in waiting:
            self._waits[each.pod.key] = self._waits.get(each.pod.key, 0) + 1

    def note_waits(self, report: CycleReport, waiting: WaitingPods) -> None:
        """Count the waits that the cycle began or ended. Call it after ``add`` or ``clear`` for that cycle."""
        if self._waits and any(isinstance(each, Bind | Evict) for each in report.decisions):
            self.forget_waits()
        if not (waiting.by_uid or report.ends_waits):
            return
        for key, verdict in report.pods.items():
            if verdict.status is None:
                continue
            waits = self._waits.get(key, 0)
            if verdict.status.code is Code.WAIT:
                self._waits[key] = waits = waits + 1
            elif not report.ends_waits:
                continue
            elif waits >= self._most_waits:
                self.out_of_waits[report.entity] = None
            if waits <= self._most_waits:
                self.clear()
            else:
                self.out_of_waits[wait_of(key)] = None
