"""The pods that a job needs to make progress, where its PodGroup does not make the scheduler wait for them."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Mapping

from gangsched.manifests.own_annotations import PREFIX
from gangsched_framework.objects import Group, Pod
from gangsched_framework.task_minimums import task_of

NEEDS = f"{PREFIX}needs"
"""An annotation of a table's PodGroup, such as ``ps=1,worker=4``. The pods of a job without roles have the task ''."""

_NEED = re.compile(r"([^,=]*)=([0-9]{1,9})")


def needs_text(pods_by_task: Mapping[str, int]) -> str:
    return ",".join(f"{task}={count}" for task, count in pods_by_task.items())


def needs_of(group: Group) -> Counter[str]:
    """Empty for a group whose own minimum says it all."""
    return Counter({task: int(count) for task, count in _NEED.findall(group.annotations.get(NEEDS, ""))})


def meets_needs(group: Group, running: Iterable[Pod]) -> bool:
    return NEEDS not in group.annotations or needs_of(group) <= Counter(map(task_of, running))
