"""A run: identical pods that go to one set of rows, one after another, while nothing else changes those rows.

Once a run is long enough, one vector pass plans the rows of the pods to come. They then need no search and no repair.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from gangsched.engine.accel.columns.signature_column import INFEASIBLE, SignatureColumn
from gangsched.engine.accel.plans.bulk_plan import MIN_RUN
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.status import Rows

START = 32
"""Pods that a run must have placed before it plans."""
AHEAD = 3
"""A plan is ``AHEAD`` times as long as the run has been so far."""
LONGEST = 4096
"""The most pods in one plan."""


class Run:
    """The run over ``rows``, which are one placement or (None) the whole cluster.

    The caller takes rows, announces their pods with ``expect``, and calls ``follow`` before it takes more. ``plan``
    holds the rows not taken yet, last first. ``length`` counts the pods of this run, and ``planned`` all rows ever
    taken from a plan.
    """

    def __init__(self, table: NodeTable, rows: Rows | None = None) -> None:
        self.plan: list[int] = []
        self.length = self.planned = 0
        self._table = table
        self._rows = rows
        self._expected, self._key, self._row = -1, "", INFEASIBLE

    def expect(self, count: int, last: Pod, row: int) -> None:
        """``count`` pods are about to be assumed on the rows they were given, the last of them on ``row``."""
        self._expected, self._key, self._row = count, last.key, row

    def follow(self, changes: int | None) -> bool:
        """Report how many row changes there were. The run continues (True) only if the expected pods caused all."""
        expected, self._expected = self._expected, -1
        if changes == expected and self._key in self._table.pods[self._row]:
            self.length += expected
            return True
        self.restart()
        return False

    def restart(self) -> None:
        self.length = 0
        self.plan.clear()

    @property
    def long_enough(self) -> bool:
        return self.length >= START

    def replan(self, column: SignatureColumn, among: Rows | None = None) -> None:
        """Replace the plan. It stays empty while the run is short, or if the column cannot plan.

        ``among`` limits it to some of the run's rows.
        """
        self.plan.clear()
        if self.long_enough:
            rows = self._all_rows() if among is None else among
            self.plan += reversed(column.plan(rows, min(AHEAD * self.length, LONGEST)) or ())
            if not self.plan:
                self.length = 0  # do not try again for every pod

    def take(self, count: int) -> list[int]:
        """Remove and return the next ``count`` rows of the plan."""
        self.planned += count
        if count == 1:
            return [self.plan.pop()]
        given = self.plan[: -count - 1 : -1]
        del self.plan[-count:]
        return given

    def rows_for_gang(self, column: SignatureColumn, pods: Sequence[Pod]) -> list[int] | None:
        """The rows of all ``pods``, fewer if the nodes fill up. None if they must be chosen one by one."""
        count = len(pods)
        if len(self.plan) < count:
            self.replan(column)
        if len(self.plan) >= count:
            return self.take(count)
        self.plan.clear()
        rows = self._all_rows()
        return column.plan(rows, count) if count >= MIN_RUN else column.plan_few(pods[0], rows, count)

    def _all_rows(self) -> Rows:
        return np.arange(len(self._table.names)) if self._rows is None else self._rows
