"""The resources of each HyperNode, kept between sessions and summed again only where nodes changed."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from gangsched_framework.accounting.vectors import Vector, minus, plus
from gangsched_framework.volcano import (
    Session,
    TaskInfo,
)

Floats = NDArray[np.float64]


class HyperNodeUsage:
    """Matrices with one line per resource and one column per HyperNode.

    As in Volcano, ``used()`` changes with each allocation of the session, while ``future_idle`` stays as the session
    found it. The sums are kept as integers, so that a reverted step leaves no rounding error.
    """

    def __init__(self, session: Session) -> None:
        self.topology = session.topology
        self._rows = session.snapshot.table.row_cursor()
        self._matrix = np.zeros((3 * len(session.resources), len(self.topology.hypernodes)))
        self.allocatable, self._used, self.future_idle = np.split(self._matrix, 3)
        self._of_node: list[Vector] = [()] * len(session.nodes)
        self._sums: list[Vector] = [(0,) * len(self._matrix)] * len(self.topology.hypernodes)
        self._used_now: dict[int, Vector] = {}
        self._moves: dict[int, Vector] = {}

    def open(self, session: Session) -> None:
        self._row_of = session.snapshot.table.row_of
        rows, changed = self._rows.read(), set(self._used_now)
        for row in range(len(session.nodes)) if rows is None else dict.fromkeys(rows):
            node = session.nodes[row]
            amounts = (*node.allocatable, *minus(node.allocatable, node.idle), *node.future_idle)
            difference, self._of_node[row] = minus(amounts, self._of_node[row]), amounts
            for holder in self.topology.holders[row]:
                self._sums[holder.index] = plus(self._sums[holder.index], difference)
                changed.add(holder.index)
        for index in sorted(changed):
            self._matrix[:, index] = self._sums[index]
        self._used_now, self._moves = {}, {}

    def add(self, task: TaskInfo) -> None:
        row = self._row_of[task.node_name]
        self._moves[row] = plus(self._moves.get(row, ()), task.request)

    def remove(self, task: TaskInfo) -> None:
        row = self._row_of[task.node_name]
        self._moves[row] = minus(self._moves.get(row, ()), task.request)

    def used(self) -> Floats:
        moves: dict[int, list[Vector]] = {}
        for row, moved in self._moves.items():
            for holder in self.topology.holders[row]:
                moves.setdefault(holder.index, []).append(moved)
        self._moves, size = {}, len(self._used)
        for index, amounts in moves.items():
            before = self._used_now.get(index) or self._sums[index][size : 2 * size]
            self._used[:, index] = self._used_now[index] = tuple(map(sum, zip(before, *amounts, strict=True)))
        return self._used
