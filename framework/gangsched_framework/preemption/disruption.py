"""Disruption budgets: which victims would violate one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import groupby
from weakref import WeakKeyDictionary

from gangsched_framework.matching.label_index import SelectorIndex, requirements_of
from gangsched_framework.matching.selectors import LabelMatcher, SelectorError, compile_label_selector
from gangsched_framework.objects import Pod, PodDisruptionBudget
from gangsched_framework.preemption.units import Unit

_Runs = list[tuple[tuple[int, ...], int]]
"""For each run of consecutive pods that the same budgets select: the numbers of those budgets, and its length."""


class Budgets:
    """The budgets, compiled and indexed by label. Immutable.

    kube-scheduler ignores an empty selector and a pod without labels. With ``strict`` both count, as in the eviction
    API.
    """

    def __init__(self, budgets: Sequence[PodDisruptionBudget], strict: bool = False) -> None:
        self._strict = strict
        self._budgets: list[tuple[LabelMatcher, PodDisruptionBudget]] = []
        self._index: SelectorIndex[int] = SelectorIndex()
        self._runs: WeakKeyDictionary[Unit, _Runs] = WeakKeyDictionary()
        for budget in budgets:
            try:
                matcher = compile_label_selector(budget.selector)
            except SelectorError:
                continue  # a malformed budget protects no pod
            if strict or not matcher.everything:
                self._index.add(requirements_of(matcher, [budget.namespace]), len(self._budgets))
                self._budgets.append((matcher, budget))

    @property
    def any(self) -> bool:
        """Whether there are budgets at all."""
        return bool(self._budgets)

    def left_after(self, units: Iterable[Unit]) -> dict[int, int]:
        """The disruptions that the budgets allow once these units are evicted, for ``split``."""
        left: dict[int, int] = {}
        for unit in units if self._budgets else ():
            self._draw(unit, left)
        return left

    def split(self, units: Sequence[Unit], left: dict[int, int] | None = None) -> tuple[dict[Unit, int], list[Unit]]:
        """The units that violate a budget, each with its number of violating pods, and the other units.

        Both keep the given order. Earlier units use up the allowed disruptions first.
        """
        if not self._budgets:
            return {}, list(units)
        left = dict(left or ())
        violating: dict[Unit, int] = {}
        others: list[Unit] = []
        for unit in units:
            count = self._draw(unit, left)
            if count:
                violating[unit] = count
            else:
                others.append(unit)
        return violating, others

    def selecting(self, pod: Pod) -> Iterator[PodDisruptionBudget]:
        """Yield the budgets that evicting the pod draws on."""
        return (self._budgets[i][1] for i in self._selecting(pod))

    def _draw(self, unit: Unit, left: dict[int, int]) -> int:
        """Take the unit's disruptions from ``left``, and return how many of its pods violate a budget.

        Each pod takes one from each budget that selects it, and stops at the first budget that has none left.
        """
        violating = 0
        for numbers, count in self._runs_of(unit):
            passing = count
            for i in numbers:
                allowed = left.get(i, self._budgets[i][1].disruptions_allowed)
                left[i] = allowed - passing
                passing = min(passing, max(allowed, 0))
            violating += count - passing
        return violating

    def _runs_of(self, unit: Unit) -> _Runs:
        if len(unit.pods) == 1:
            return [(tuple(self._selecting(unit.pods[0][0])), 1)]
        if unit not in self._runs:  # a gang is a victim on each of its nodes
            selected = (tuple(self._selecting(pod)) for pod, _ in unit.pods)
            self._runs[unit] = [(numbers, len(list(run))) for numbers, run in groupby(selected)]
        return self._runs[unit]

    def _selecting(self, pod: Pod) -> Iterator[int]:
        """A budget ignores a pod that it lists as disrupted, and, as in Kubernetes 1.37, a pod without labels."""
        if not pod.labels and not self._strict:
            return
        for i in self._index.candidates(pod):
            matcher, budget = self._budgets[i]
            if budget.namespace == pod.namespace and pod.name not in budget.disrupted and matcher.matches(pod.labels):
                yield i


@lru_cache(maxsize=1)
def compile_budgets(budgets: tuple[PodDisruptionBudget, ...], strict: bool = False) -> Budgets:
    """The compiled budgets, cached so that attempts share them until a budget changes."""
    return Budgets(budgets, strict)
