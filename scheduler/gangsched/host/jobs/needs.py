"""Whether a job has the pods that it needs to make progress, if its PodGroup does not enforce that minimum."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from gangsched_framework.needs import NEEDS, needs_in
from gangsched_framework.objects import Group, Pod
from gangsched_framework.task_minimums import task_of


def meets_needs(group: Group, running: Iterable[Pod]) -> bool:
    return NEEDS not in group.annotations or needs_in(group.annotations) <= Counter(map(task_of, running))
