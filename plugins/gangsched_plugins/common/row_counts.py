"""Counts the pods of each node that satisfy a condition, and keeps the counts up to date.

Spreading and affinity test the same few conditions for every pod of a template. Between two pods only a few rows
change, so only these are counted again.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Sequence

from attrs import define

from gangsched_framework.objects import Pod
from gangsched_framework.state.change_log import Cursor
from gangsched_framework.state.node_table import NodeTable

Condition = Callable[[Pod], bool]


@define(eq=False)
class _Column:
    counts: list[int]
    cursor: Cursor[int]


class RowCounts:
    """An LRU cache of the counts for up to ``limit`` conditions."""

    def __init__(self, limit: int = 128) -> None:
        self._limit = limit
        self._columns: dict[Hashable, _Column] = {}

    def column(self, table: NodeTable, key: Hashable, condition: Condition) -> Sequence[int]:
        """The count for each row of ``table``, valid until the table changes.

        Conditions must have equal keys exactly if they mean the same. The table must have no pending node changes. The
        first call takes O(pods), and later ones O(changed rows).
        """
        column = self._columns.pop(key, None) or _Column([], table.row_cursor())
        if len(self._columns) >= self._limit:
            del self._columns[next(iter(self._columns))]
        self._columns[key] = column  # the most recently used comes last
        changed = column.cursor.read(limit=len(table.pods) - 1)
        if changed is None:
            column.counts = [0] * len(table.pods)
            rows: Iterable[int] = range(len(table.pods))
        else:
            rows = dict.fromkeys(changed)
        for row in rows:
            column.counts[row] = sum(map(condition, table.pods[row].values()))
        return column.counts
