"""The excess of a replay: what queues hold beyond what they deserve."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from gangsched.replay.playing.deserved import Array
from gangsched.traces.times import SECOND
from gangsched_framework.gpus import GPU_MILLI, WHOLE_GPU


class Stretches(NamedTuple):
    """The stretches of time in which any queue has an excess of one resource, in order. Times are in nanoseconds.

    ``amounts`` holds the excess of all queues together during each stretch.
    """

    starts: Array
    lengths: Array
    amounts: Array

    def seconds_until(self, times: Sequence[float]) -> list[float]:
        """Return the excess integrated from time 0 to each of ``times``, in natural units × seconds."""
        after = np.cumsum(self.amounts * self.lengths) / SECOND
        before = np.append(0, after[:-1])
        edges = np.column_stack([self.starts, self.starts + self.lengths]).ravel()
        return list(np.interp(times, edges, np.column_stack([before, after]).ravel()).tolist())


def of_gpus(by_resource: Mapping[str, float]) -> float:
    """Add up the GPUs of every vendor, and the parts of shared GPUs, among some amounts."""
    whole = sum(amount for name, amount in by_resource.items() if name.endswith("/gpu"))
    return whole + by_resource.get(GPU_MILLI, 0) / WHOLE_GPU
