"""Measures a job's size, which is the most that the job asks for at one time."""

from __future__ import annotations

from collections.abc import Iterable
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
    changes = []  # (time, pods, milli-GPUs, milli-CPU), so that a departure sorts before an arrival of its instant
    # A pod may be evicted and restart in the instant of its arrival. Then only its later run counts.
    for run in {(each.pod.key, each.created): each for each in runs}.values():
        gpus, cpu = run.milli_gpus, run.pod.incoming.requested.milli_cpu
        changes.append((run.created, 1, gpus, cpu))
        if (left := run.gone if run.finished is None else run.finished) is not None:
            changes.append((max(left, run.created + 1), -1, -gpus, -cpu))  # a pod that lasts no time has asked too
    pods = gpus = cpu = most_pods = most_gpus = most_cpu = 0
    for _, more_pods, more_gpus, more_cpu in sorted(changes):
        pods, gpus, cpu = pods + more_pods, gpus + more_gpus, cpu + more_cpu
        if more_pods > 0:
            most_pods, most_gpus, most_cpu = max(most_pods, pods), max(most_gpus, gpus), max(most_cpu, cpu)
    return JobSize(most_pods, most_gpus / WHOLE_GPU if most_gpus % WHOLE_GPU else most_gpus // WHOLE_GPU, most_cpu)
