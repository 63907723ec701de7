"""Gives each pod of a placed pod set its leaf (topology_ungater.go)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from itertools import chain, repeat

from attrs import evolve

from gangsched.host.kueue.workload import Leaf, Placement, PodSet
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodSpec

_OWN_INDEX_LABEL = "kueue.x-k8s.io/pod-group-pod-index-label"
_INDEX_LABELS = (
    "jobset.sigs.k8s.io/job-index",
    "batch.kubernetes.io/job-completion-index",
    "training.kubeflow.org/replica-index",
    "leaderworkerset.sigs.k8s.io/worker-index",
    "apps.kubernetes.io/pod-index",
    "kueue.x-k8s.io/pod-group-pod-index",
)


def pin(pod_set: PodSet, placement: Placement, pods: Iterable[Pod]) -> None:
    """Give the pods the vacant places, in the order of their ranks. Some may get none."""
    taken = Counter(pod_set.pins.values())
    vacancies = chain.from_iterable(repeat(leaf, count - taken[leaf]) for leaf, count in placement.leaves.items())
    for pod, leaf in zip(sorted(pods, key=_rank), vacancies, strict=False):
        pod_set.pins[pod.key] = leaf


def _rank(pod: Pod) -> list[int]:
    indexes = (pod.labels.get(label, "") for label in (pod.annotations.get(_OWN_INDEX_LABEL, ""), *_INDEX_LABELS))
    return [int(index) for index in indexes if index.isdecimal()]


def with_leaf(spec: PodSpec, leaf: Leaf) -> PodSpec:
    return evolve(spec, node_selector={**(spec.node_selector or {}), **dict(leaf)}) if leaf else spec
