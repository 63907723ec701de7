"""A cache for values derived from a table's Node objects. It is cleared when one of them changes."""

from __future__ import annotations

from collections.abc import Callable, Hashable

from gangsched_framework.state.node_classes import NodeClasses
from gangsched_framework.state.node_table import NodeTable


class ByNodes[Key: Hashable, Derived]:
    """Caches the results of ``derive`` until the table's ``classes`` are replaced."""

    def __init__(self, derive: Callable[[Key, NodeTable], Derived]) -> None:
        self._derive = derive
        self._classes: NodeClasses | None = None
        self._known: dict[Key, Derived] = {}

    def of(self, key: Key, table: NodeTable) -> Derived:
        """The result of ``derive`` for the table's nodes. The table must have no pending node changes."""
        if self._classes is not table.classes:
            self._known.clear()
            self._classes = table.classes
        known = self._known.get(key)
        if known is None:
            known = self._known[key] = self._derive(key, table)
        return known
