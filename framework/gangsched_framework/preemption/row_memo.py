"""A cache of values by node. The node table's change logs invalidate it row by row."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Hashable

from gangsched_framework.handle import Handle
from gangsched_framework.state.change_log import Cursor
from gangsched_framework.state.node_classes import NodeClasses
from gangsched_framework.state.node_table import Move

MAX_KINDS = 64
MAX_STALE = 256
"""If more rows than this have changed, the whole cache is dropped."""


class RowMemo[V]:
    """Values by kind of question and row.

    A value may depend on the node, the pods and nominations on it, and on what the listers of ``handle`` list.
    """

    def __init__(self, handle: Handle) -> None:
        self._handle = handle
        self._kinds: OrderedDict[Hashable, dict[int, V]] = OrderedDict()
        self._classes: NodeClasses | None = None
        self._listed = -1
        self._cursors: tuple[Cursor[int], Cursor[Move]] | None = None

    def of(self, kind: Hashable) -> dict[int, V]:
        """The valid values of one kind, by row. The caller adds the missing ones."""
        self._sync()
        known = self._kinds.get(kind)
        if known is None:
            known = self._kinds[kind] = {}
            if len(self._kinds) > MAX_KINDS:
                self._kinds.popitem(last=False)
        self._kinds.move_to_end(kind)
        return known

    def _sync(self) -> None:
        table, listed = self._handle.snapshot.table, self._handle.lister_version
        if self._cursors is None:  # made on first use: the table logs moves only once something follows them
            self._cursors = table.row_cursor(), table.move_cursor()
        rows, moves = self._cursors[0].read(), self._cursors[1].read()
        if rows is None or moves is None or self._classes is not table.classes or self._listed != listed:
            self._kinds.clear()
        else:
            stale = dict.fromkeys(rows)
            stale.update((row, None) for _, row, sign in moves if not sign)
            if len(stale) > MAX_STALE:
                self._kinds.clear()
            for kept in self._kinds.values():
                for row in stale:
                    kept.pop(row, None)
        self._classes, self._listed = table.classes, listed
