"""Detects when a node's result for a kind of pod changes: a different rejection, or different free amounts.

For a node that fits, the total score is not enough: its free amounts decide how many more pods fit, and their scores.
"""

from __future__ import annotations

from collections.abc import Callable

import numpy as np

from gangsched.engine.accel.columns.signature_column import SignatureColumn
from gangsched_framework.columns import FilterColumn
from gangsched_framework.state.node_table import NodeTable

Verdict = int | tuple[object, ...]
"""For a rejected row, a negative number that encodes the filter and reason. Else its total and used amounts."""
Verdicts = tuple[int, tuple[Verdict, ...]]
"""How often the table's change log has restarted, and the verdict of each row."""


class ColumnWatch:
    """Watches a column whose result for each node depends only on that node (``SignatureColumn.local``).

    Each call of ``state`` checks only the rows that changed since the last call. ``looked`` counts the checked rows.
    """

    def __init__(self, column: SignatureColumn, table: NodeTable) -> None:
        column.refresh()  # the column may not have been built yet
        self.column = column
        self.looked = 0
        self._table = table
        self._restarts = 0
        self._filters = len(column.filters)
        self._reasons = [(at, _reason(f)) for at, f in enumerate(column.filters) if f.test is not None]
        closed = np.full(len(table.names), self._filters, np.intp)
        for at, each in reversed([*enumerate(column.filters)]):
            if each.test is None:
                closed[~each.mask()] = at
        self._closed: list[int] = closed.tolist()
        self._cursor = table.row_cursor()
        self._cursor.skip()
        self._verdicts: list[Verdict] = []
        self._start()

    def state(self) -> Verdicts:
        """The verdicts of all rows. Two states are equal only if every row's verdict is, whatever came between.

        In a full cluster, one job ends and the next takes its place. The failures cached before that then hold again.
        """
        rows = self._cursor.read()
        if rows is None:
            self._restarts += 1
            self._start()
        elif rows:
            changed = False
            for row in dict.fromkeys(rows):
                verdict = self._verdict(row)
                if verdict != self._verdicts[row]:
                    self._verdicts[row], changed = verdict, True
            if changed:
                self._state = self._restarts, tuple(self._verdicts)
        return self._state

    def _start(self) -> None:
        self._verdicts = [self._verdict(row) for row in range(len(self._closed))]
        self._state = self._restarts, tuple(self._verdicts)

    def _verdict(self, row: int) -> Verdict:
        self.looked += 1
        closed = self._closed[row]
        for at, reason in self._reasons:
            if at > closed:
                break
            why = reason(row)
            if why:
                return ~(at + self._filters * why)
        if closed < self._filters:
            return ~closed
        table = self._table
        counted = [amounts[row] for amounts in (*table.used.values(), table.nonzero_cpu, table.nonzero_memory)]
        pods = table.infos[row].pods.values() if self.column.may_read_pods else ()
        return (self.column.score(row), *counted, *pods)


def _reason(column: FilterColumn) -> Callable[[int], int]:
    """Why a row is refused, as a number; 0 = it passes."""
    if column.reason is not None:
        return column.reason
    test, facts = column.test, column.facts
    assert test is not None
    return lambda row: not test(row if facts is None else facts(row))
