"""Partial admission for a job that Kueue knows only as a group of pods, such as a job of a table."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence

from gangsched.host.kueue.workload import PodSet, Workload
from gangsched_framework.needs import NEEDS, needs_in
from gangsched_framework.objects import EntityKey, Group, Pod
from gangsched_framework.task_minimums import task_of

ONE_POD_SET = "Kueue shrinks only one pod set, so of a job's elastic roles only the one with the most GPUs may shrink"


def set_minimum(
    workload: Workload, pod_of: Callable[[str], Pod | None], group_of: Callable[[EntityKey], Group | None]
) -> int:
    """Give a minimum to the elastic pod set with the most GPUs. Returns the number of elastic pod sets."""
    members = {pod_set: [*filter(None, map(pod_of, pod_set.pods))] for pod_set in workload.pod_sets}
    sizes = Counter((pod.group_key, task_of(pod)) for pods in members.values() for pod in pods)
    minimums: dict[PodSet, int] = {}
    for pod_set, pods in members.items():
        pod_set.minimum = 0
        minimum = max(1, len(pods) - _dispensable(pods, sizes, group_of))
        if minimum < len(pods):
            minimums[pod_set] = minimum
    if minimums:
        largest = max(minimums, key=_gpus)
        largest.minimum = minimums[largest]
    return len(minimums)


def _dispensable(
    pods: Sequence[Pod],
    sizes: Mapping[tuple[EntityKey | None, str], int],
    group_of: Callable[[EntityKey], Group | None],
) -> int:
    """How many of one pod set's pods the job can do without. ``sizes`` counts the job's pods by group and task."""
    places = {(pod.group_key, task_of(pod)) for pod in pods}
    if len(places) != 1:
        return 0
    ((key, task),) = places
    group = None if key is None else group_of(key)
    if group is None or not (group.gang or NEEDS in group.annotations):
        return 0
    in_group = sum(size for (other, _), size in sizes.items() if other == key)
    task_minimum = max(needs_in(group.annotations)[task], group.min_task_member.get(task, 0))
    return min(in_group - group.required, sizes[key, task] - task_minimum)


def _gpus(pod_set: PodSet) -> int:
    return pod_set.count * sum(amount for name, amount in pod_set.requests.items() if name.endswith("/gpu"))
