"""Volcano's minimum for each task of a gang (``minTaskMember``)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from gangsched_framework.objects import Group, Pod
from gangsched_framework.policies import TASK_NAME


def task_of(pod: Pod) -> str:
    """The name of the pod's task; '' if it has none."""
    return pod.annotations.get(TASK_NAME) or pod.labels.get(TASK_NAME, "")


def missing_by_task(group: Group, placed: Iterable[Pod]) -> Counter[str]:
    """How many more pods each task needs (Volcano's JobInfo.CheckTaskReady).

    The result is empty if the gang's minimum is below the sum of the tasks' minimums, because Volcano then ignores
    them.
    """
    if (group.minimum or 0) < sum(group.min_task_member.values()):
        return Counter()
    return Counter(group.min_task_member) - Counter(map(task_of, placed))
