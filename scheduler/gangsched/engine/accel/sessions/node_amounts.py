"""The idle resources of all nodes as matrices, repaired from the node table's change log."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gangsched.engine.volcano.search import slots_in
from gangsched_framework.columns import Mask
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.volcano import Session

Floats = NDArray[np.float64]
Needs = Sequence[tuple[int, int]]

# An update costs changed rows times distinct requests. Past these bounds, the counts are dropped and redone on demand.
_FEW_ROWS = 8
_MAX_COUNTS = 16


class NodeAmounts:
    """One line per resource, one column per node. Doubles, as in Volcano."""

    idle: Floats
    future_idle: Floats

    def __init__(self, table: NodeTable) -> None:
        self._rows = table.row_cursor()
        self._slots: dict[Needs, int] = {}
        self._covering: dict[Needs, list[list[float]]] = {}
        self._most: list[float] | None = None

    def refresh(self, session: Session) -> None:
        nodes = session.nodes
        rows = self._rows.read()
        if rows == []:
            return
        self._covering, self._most = {}, None
        if rows is None or len(rows) > _FEW_ROWS or len(self._slots) > _MAX_COUNTS:
            self._slots = {}
        if rows is None:
            shape = len(nodes), len(session.resources)
            self.idle = np.array([node.idle for node in nodes], np.float64).reshape(shape).T.copy()
            self.future_idle = np.array([node.future_idle for node in nodes], np.float64).reshape(shape).T.copy()
        for row in dict.fromkeys(rows or ()):
            if self._slots:
                before, after = self.future_idle[:, row].tolist(), list(map(float, nodes[row].future_idle))
                for needs in self._slots:
                    self._slots[needs] += slots_in(after, needs) - slots_in(before, needs)
            self.idle[:, row], self.future_idle[:, row] = nodes[row].idle, nodes[row].future_idle

    def free_slots(self, session: Session, needs: Needs) -> int:
        """``slots`` of ``future_idle``, kept up to date node by node."""
        self.refresh(session)
        if needs not in self._slots:
            if self._most is None:
                self._most = list(self.future_idle.max(axis=1, initial=0).tolist())
            self._slots[needs] = slots_in(self._most, needs) and slots(self.future_idle, needs)
        return self._slots[needs]

    def covering(self, session: Session, needs: Needs) -> list[list[float]]:
        """``future_idle`` of each node that has a slot for these needs."""
        self.refresh(session)
        if needs not in self._covering:
            self._covering[needs] = self.future_idle[:, covers(self.future_idle, needs)].T.tolist()
        return self._covering[needs]


def covers(available: Floats, needs: Needs) -> Mask:
    """``TaskInfo.fits`` for every node."""
    mask = np.ones(available.shape[1], np.bool_)
    for at, amount in needs:
        mask &= available[at] >= amount
    return mask


def slots(available: Floats, needs: Needs) -> int:
    """At most this many tasks with these needs fit on all nodes together."""
    per_node = np.minimum.reduce([available[at] / amount for at, amount in needs if amount])
    return int(np.floor(per_node[per_node >= 1]).sum())
