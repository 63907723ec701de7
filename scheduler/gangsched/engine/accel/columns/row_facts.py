"""Caches what plugins read of single rows. A changed row is read once for all columns with the same readers."""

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

    ``known`` holds each reader's result for each row, or None if the row must be read again.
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
        """The facts of these readers, shared with every column that has the same ones."""
        key = (self.table.classes, readers)
        facts = self._known.get(key)
        if facts is None:
            facts = self._known[key] = RowFacts(readers, self.table)
        return facts

    def _check(self) -> None:
        for (classes, _), facts in self._known.items():
            if classes is self.table.classes:
                facts._check()
