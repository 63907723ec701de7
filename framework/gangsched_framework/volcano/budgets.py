"""Counts evictions against PodDisruptionBudgets."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from gangsched_framework.objects import PodDisruptionBudget
from gangsched_framework.preemption.disruption import counts_for
from gangsched_framework.volcano.infos import TaskInfo


def over_budget(
    budgets: Iterable[PodDisruptionBudget], victims: Sequence[TaskInfo]
) -> dict[TaskInfo, PodDisruptionBudget]:
    """The victims for which a budget has no disruption left, if they are evicted in this order."""
    found: dict[TaskInfo, PodDisruptionBudget] = {}
    for budget in budgets:
        selected = [task for task in victims if counts_for(budget, task.pod)]
        found.update(dict.fromkeys(selected[max(budget.disruptions_allowed, 0) :], budget))
    return found
