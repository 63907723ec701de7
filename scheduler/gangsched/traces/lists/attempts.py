"""Tells the retries among a job's listed pods from its first attempts. No field of a pod names the one it replaces."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Sequence
from heapq import heappop, heappush
from typing import NamedTuple

from attrs import frozen

from gangsched.manifests.dumps.server import failure_of
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.manifests.workloads.keys import JOB, kind_name


class Run(NamedTuple):
    """When a pod or a job ran, in nanoseconds since 1970."""

    start: int
    end: int


@frozen(kw_only=True)
class ListedPod:
    """``run`` is None unless the pod has ended and shows its times. A pod shares its ``place`` with its retries."""

    manifest: Raw
    created: int
    owner: Raw
    owner_created: int
    run: Run | None
    place: Hashable

    @property
    def has_failed(self) -> bool:
        return text_at(self.manifest, "status", "phase") == "Failed"


type Replica = list[ListedPod]
"""A first attempt, followed by its retries."""


class _Failure(NamedTuple):
    time: int
    replica: int


def replicas_of(pods: Sequence[ListedPod]) -> list[Replica]:
    """Group pods that are in the order of their creation. A new pod retries the earliest failure in its place."""
    replicas: list[Replica] = []
    failures: defaultdict[Hashable, list[_Failure]] = defaultdict(list)  # by place, those without a retry
    for pod in pods:
        in_its_place = failures[pod.place]
        is_retry = bool(in_its_place) and in_its_place[0].time <= pod.created
        if is_retry:
            replica = heappop(in_its_place).replica
            replicas[replica].append(pod)
        else:
            replica = len(replicas)
            replicas.append([pod])
        if pod.has_failed and pod.run is not None:
            time = max(pod.run.end, pod.created + 1)  # pods of one second are no retries of each other
            heappush(in_its_place, _Failure(time, replica))
    return replicas


def retried_until_it_failed(owner: Raw) -> bool:
    """Whether it is a failed batch Job that replaced each pod that failed earlier."""
    kind = kind_name(text_at(owner, "apiVersion"), text_at(owner, "kind"))
    is_failed_job = kind == JOB and failure_of(owner) is not None
    may_give_up_a_pod = dig(owner, "spec", "backoffLimitPerIndex") is not None
    return is_failed_job and not may_give_up_a_pod
