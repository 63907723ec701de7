"""Counts evictions against PodDisruptionBudgets."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from gangsched_framework.objects import PodDisruptionBudget
from gangsched_framework.volcano.infos import TaskInfo


def over_budget(
    budgets: Iterable[PodDisruptionBudget], victims: Sequence[TaskInfo]
) -> dict[TaskInfo, PodDisruptionBudget]:
    """The victims for which a budget has no disruption left, if they are evicted in this order."""
    found: dict[TaskInfo, PodDisruptionBudget] = {}
    for budget in budgets:
        if budget.selector is not None:
            near = (t for t in victims if t.pod.namespace == budget.namespace and t.pod.name not in budget.disrupted)
            selected = [task for task in near if budget.selector.matches(task.pod.labels)]
            found.update(dict.fromkeys(selected[max(budget.disruptions_allowed, 0) :], budget))
    return found
