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
    """Raised to abort the simulation of a proposed fix when that simulation exceeds its work budget.

    An aborted simulation does not show whether the fix would start the job.
    """


@define(eq=False)
class Effort:
    """Counts the simulation work spent in one search for remedies, which are changes that would start a waiting job.

    ``size`` is the number of nodes plus the number of pods in the cluster. If a remedy combines two changes, the work
    for both changes is counted in the same instance.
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
        """Run the scheduler of the cluster copy ``fork`` until no more pods can be placed, and count the work spent.

        The run tests a proposed fix for a waiting job. It can be slow, because Volcano may go on evicting pods for a
        hundred sessions. The search for fixes therefore has a work budget, which counts simulated cycles and decisions.

        Raises OutOfWork if the run exceeds its budget. A run is never cut short on a small cluster, or before the
        search has found its first fix.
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
        """Return True if the search for fixes has used up its work budget, and so must not try another fix."""
        if self.is_small:
            return self._noted(self.trials >= 5 * MAX_TRIALS)
        return self._noted(self.trials >= MAX_TRIALS or self._has_spent(1 if self.has_remedy else _WITHOUT_REMEDY))

    def accepts(self, fails: int, passes: int) -> bool:
        """Return whether to stop searching for the smallest size of a fix, such as the fewest nodes to add.

        The search has found that the size ``fails`` does not start the waiting job, and that the size ``passes`` does.
        On a small cluster, the search never stops early. On a large cluster, it stops when ``fails`` is at least three
        quarters of ``passes`` and half of the allowed simulation work is spent. The other half is kept for other kinds
        of fix.
        """
        return self._noted(not self.is_small and self._has_spent(0.5) and 4 * fails >= 3 * passes)

    def _has_spent(self, budgets: float) -> bool:
        return self.work >= budgets * self._budget

    def _noted(self, stops: bool) -> bool:
        self.stopped_early |= stops
        return stops
