"""Float copies of the node table's *columns*, the arrays that hold one amount for each node.

Only the changed rows are copied again, which saves converting whole columns for every pod.
"""

from __future__ import annotations

from array import array
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gangsched_framework.state.node_table import NodeTable

MANY = 50
"""Above this many changed rows, converting whole columns is faster."""

EXACT = 2**53
"""A float represents every integer below this exactly."""

Floats = NDArray[np.float64]


class FloatColumns:
    """Float copies of ``columns``, valid until a Node object changes.

    With ``capacities``, they hold ``(capacity - column) * times`` instead. Amounts from ``EXACT`` on are rounded.
    """

    def __init__(
        self,
        table: NodeTable,
        columns: Sequence[array[int]],
        capacities: Sequence[array[int]] | None = None,
        times: int = 1,
    ) -> None:
        rows = len(table.names)
        whole = columns if capacities is None else capacities
        self._parts = [(at * rows, *pair) for at, pair in enumerate(zip(columns, whole, strict=True))]
        self._left = capacities is not None
        self._times = times
        self._floats = array("d", [0.0]) * (rows * len(columns))
        self._view = np.frombuffer(self._floats, np.float64).reshape(len(columns), rows)
        self._cursor = table.row_cursor()

    def now(self) -> Floats:
        """The current columns, stacked in one matrix that is valid until the next call. O(changed rows)."""
        rows = self._cursor.read(MANY)
        if rows:
            self._follow(rows)
        elif rows is None:
            for copy, (_, column, capacity) in zip(self._view, self._parts, strict=True):
                amounts = np.frombuffer(column, np.int64)
                if self._left:
                    copy[:] = np.frombuffer(capacity, np.int64) - amounts
                    copy *= self._times
                else:
                    copy[:] = amounts
        return self._view

    def _follow(self, rows: Sequence[int]) -> None:
        floats, times = self._floats, self._times
        for start, column, capacity in self._parts:
            for row in rows:
                floats[start + row] = (capacity[row] - column[row]) * times if self._left else column[row]
