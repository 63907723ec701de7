"""Gives each pod of a placed pod set its leaf (topology_ungater.go)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from itertools import chain, repeat

from attrs import evolve

from gangsched.host.kueue.workload import Leaf, Placement, PodSet
from gangsched.manifests.workloads import job_set, kubeflow, leader_worker_set, stateful_set
from gangsched.manifests.workloads.job import pods as job
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodSpec

_OWN_INDEX_LABEL = "kueue.x-k8s.io/pod-group-pod-index-label"
_INDEX_LABELS = (
    job_set.JOB_INDEX,
    job.INDEX,
    kubeflow.REPLICA_INDEX,
    leader_worker_set.WORKER_INDEX,
    stateful_set.POD_INDEX,
    "kueue.x-k8s.io/pod-group-pod-index",
)


def pin(pod_set: PodSet, placement: Placement, pods: Iterable[Pod]) -> None:
    """Give the pods the vacant places, in the order of their ranks. Some may get none.

    A pod that comes later takes the first assigned domain with room.
    """
    taken = Counter(pod_set.pins.values())
    vacancies = chain.from_iterable(repeat(leaf, count - taken[leaf]) for leaf, count in placement.leaves.items())
    for pod, leaf in zip(sorted(pods, key=_rank), vacancies, strict=False):
        pod_set.pins[pod.key] = leaf


def _rank(pod: Pod) -> list[int]:
    indexes = (pod.labels.get(label, "") for label in (pod.annotations.get(_OWN_INDEX_LABEL, ""), *_INDEX_LABELS))
    return [int(index) for index in indexes if index.isdecimal()]


def with_leaf(spec: PodSpec, leaf: Leaf) -> PodSpec:
    return evolve(spec, node_selector={**(spec.node_selector or {}), **dict(leaf)}) if leaf else spec
