"""Caches what plugins read of single nodes, so that a changed node is read once for many kinds of pods."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from weakref import WeakValueDictionary

from attrs import define, field

from gangsched_framework.state.node_classes import NodeClasses
from gangsched_framework.state.node_table import NodeTable

Reader = Callable[[int], Any]
Readers = tuple[Reader | None, ...]
"""The function with which each part of a column reads a row. None passes the row number itself."""


class RowFacts:
    """Caches the results of ``readers`` for the rows of a table. Valid until a Node object changes.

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
        """Assert that every cached result is up to date (tests only)."""
        self.follow()
        for row, known in enumerate(self.known):
            assert known is None or known == tuple([reader(row) for reader in self._readers])


def _row(row: int) -> int:
    return row


@define(eq=False)
class FactsOfTable:
    """The ``RowFacts`` that a table's columns share. Each is kept as long as a column uses it."""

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
