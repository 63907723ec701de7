"""Limits the search for remedies by counting its work, not its time, so that every machine gives the same answer."""

from __future__ import annotations

from attrs import define

from gangsched.engine.model.report import SESSION, CycleReport
from gangsched.why.model import Simulator

MAX_TRIALS = 40
"""After this many trials, the search begins no new candidate. A small cluster gets five times as many."""
SMALL_CLUSTER = 300
"""The most nodes and pods, added together, that a small cluster has. A trial then takes milliseconds."""
LEAST_BUDGET, BUDGET_PER_OBJECT = 200_000, 20
"""The work that a search may do. On a large cluster it grows with the nodes and pods, as reading them does."""
_WITHOUT_REMEDY = 4
"""How many budgets a search may spend before it has any remedy."""
_PER_OBJECT, _PER_CYCLE = 2, 10
"""The work of one changed object or decision, and of one cycle. The unit is a node or pod that a trial looks at."""


class OutOfWork(Exception):
    """Raised to stop the trial of a remedy that has taken too much work. Such a trial proves nothing."""


@define(eq=False)
class Effort:
    """Counts the work that one search for remedies has done, on a cluster of ``size`` nodes and pods.

    Both steps of a remedy that combines two changes count here.
    """

    size: int
    trials: int = 0
    work: int = 0
    has_remedy: bool = False
    stopped_early: bool = False

    @property
    def is_small(self) -> bool:
        return self.size <= SMALL_CLUSTER

    @property
    def _budget(self) -> int:
        return max(LEAST_BUDGET, BUDGET_PER_OBJECT * self.size)

    def count_fork(self, changed_objects: int) -> None:
        self.work += self.size // 2 + _PER_OBJECT * changed_objects

    def run(self, fork: Simulator) -> None:
        """Run the fork's scheduler until it can place nothing more, and count the work.

        If the search has a remedy already, a long run raises OutOfWork, because evictions can go on for a hundred
        sessions.
        """
        self.work += self.size // 4
        most = max(self.work + self._budget // 4, self._budget)

        def count(report: CycleReport) -> None:
            self.work += self.size // 4 if report.entity == SESSION else _PER_CYCLE
            self.work += _PER_OBJECT * len(report.decisions)
            if self._noted(self.has_remedy and not self.is_small and self.work > most):
                raise OutOfWork

        fork.on_report.append(count)
        fork.run()
        fork.on_report.remove(count)

    def ends_search(self) -> bool:
        """Whether the search has used up its budget, and so must not try another remedy."""
        if self.is_small:
            return self._noted(self.trials >= 5 * MAX_TRIALS)
        return self._noted(self.trials >= MAX_TRIALS or self._has_spent(1 if self.has_remedy else _WITHOUT_REMEDY))

    def accepts(self, fails: int, passes: int) -> bool:
        """Whether to stop narrowing a remedy's size, between the size that ``fails`` and the one that ``passes``.

        It stops when they are close and half of the budget is spent, so that other kinds of remedy get the other half.
        """
        return self._noted(not self.is_small and self._has_spent(0.5) and 4 * fails >= 3 * passes)

    def _has_spent(self, budgets: float) -> bool:
        return self.work >= budgets * self._budget

    def _noted(self, stops: bool) -> bool:
        self.stopped_early |= stops
        return stops
