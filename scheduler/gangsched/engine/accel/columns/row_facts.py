"""What columns read of single rows: once a change of the row, for all columns that read alike."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from weakref import WeakValueDictionary

from attrs import define, field

from gangsched_framework.state.node_classes import NodeClasses
from gangsched_framework.state.node_table import NodeTable

Reader = Callable[[int], Any]
Readers = tuple[Reader | None, ...]
"""How each part of a column reads a row; None = it is asked with the row itself."""


class RowFacts:
    """What ``readers`` say of the rows of a table, for one ``classes`` of it.

    ``known``: for each row what each of them says; None = to be read first.
    """

    def __init__(self, readers: Readers, table: NodeTable) -> None:
        self.known: list[tuple[Any, ...] | None] = [None] * len(table.names)
        self._readers = [_row if reader is None else reader for reader in readers]
        self._cursor = table.row_cursor()
        self._cursor.skip()

    def follow(self) -> None:
        """Forget the rows that were touched. O(touched rows)"""
        rows = self._cursor.read()
        if rows is None:
            self.known[:] = [None] * len(self.known)
        else:
            known = self.known
            for row in rows:
                known[row] = None

    def read(self, row: int) -> tuple[Any, ...]:
        """Read a row as it is now."""
        facts = self.known[row] = tuple([reader(row) for reader in self._readers])
        return facts

    def _check(self) -> None:
        """Assert that what is known is so (tests only)."""
        self.follow()
        for row, known in enumerate(self.known):
            assert known is None or known == tuple([reader(row) for reader in self._readers])


def _row(row: int) -> int:
    return row


@define(eq=False)
class FactsOfTable:
    """The facts that columns of a table have in common, as long as one of them needs them."""

    table: NodeTable
    _known: WeakValueDictionary[tuple[NodeClasses, Readers], RowFacts] = field(factory=WeakValueDictionary)

    def of(self, readers: Readers) -> RowFacts:
        """Those of some readers."""
        key = (self.table.classes, readers)
        facts = self._known.get(key)
        if facts is None:
            facts = self._known[key] = RowFacts(readers, self.table)
        return facts

    def _check(self) -> None:
        for (classes, _), facts in self._known.items():
            if classes is self.table.classes:
                facts._check()
