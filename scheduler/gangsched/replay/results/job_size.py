"""Measures a job's size, which is the most that the job asks for at one time."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from itertools import accumulate
from typing import NamedTuple

from gangsched.replay.playing.ledger import PodRecord
from gangsched_framework.gpus import WHOLE_GPU


class JobSize(NamedTuple):
    """The most pods, GPUs and CPU that a job has asked for at one time, whether its pods were bound or not."""

    pods: int
    gpus: float
    milli_cpu: int


def size_of(runs: Iterable[PodRecord]) -> JobSize:
    """Return the size of the job that has had these runs of pods.

    A pod that comes in the instant in which another one leaves replaces it, so the two do not add up.
    """
    pods, milli_gpus, milli_cpu = Counter[int](), Counter[int](), Counter[int]()  # the changes at each time
    # A pod may be evicted and restart in the instant of its arrival. Then only its later run counts.
    for run in {(each.pod.key, each.created): each for each in runs}.values():
        left = run.gone if run.finished is None else run.finished
        requests = (pods, 1), (milli_gpus, run.milli_gpus), (milli_cpu, run.pod.incoming.requested.milli_cpu)
        for changes, amount in requests:
            changes[run.created] += amount
            if left is not None:
                changes[max(left, run.created + 1)] -= amount  # a pod that lasts no time has asked too
    most = _peak(milli_gpus)
    return JobSize(_peak(pods), most / WHOLE_GPU if most % WHOLE_GPU else most // WHOLE_GPU, _peak(milli_cpu))


def _peak(changes: Counter[int]) -> int:
    return max(accumulate(changes[time] for time in sorted(changes)), default=0)
