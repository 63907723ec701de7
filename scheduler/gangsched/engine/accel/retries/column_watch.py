"""Notices when a node's verdict for a kind of pod changes: another refusal, or other amounts where the pod fits.

The total score is not enough for a node that fits. Its free amounts decide how many more pods fit, and their scores.
"""

from __future__ import annotations

from collections.abc import Callable

import numpy as np

from gangsched.engine.accel.columns.signature_column import SignatureColumn
from gangsched_framework.columns import FilterColumn
from gangsched_framework.state.node_table import NodeTable

Verdict = int | tuple[object, ...]
"""Below zero, which filter refuses a row and why; where the pod fits, its node-local total and what the node counts."""
Verdicts = tuple[int, tuple[Verdict, ...]]
"""How often the table's change log has restarted, and the verdict of each row."""


class ColumnWatch:
    """Watches the column of a kind of pod that is judged node by node (``SignatureColumn.local``).

    A look costs the rows touched since the last one. ``looked`` counts them.
    """

    def __init__(self, column: SignatureColumn, table: NodeTable) -> None:
        column.refresh()  # it may never have been asked for a node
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
        """Equal for two looks only if every row has the same verdict in both, whatever happened between them.

        In a full cluster, a job ends and the next takes its place. The failures from before that hold again.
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
