"""Finds the nodes whose pods use a claim or a host port, without a search of all pods."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Hashable, Iterable

from gangsched_framework.objects import Pod
from gangsched_framework.state.node_table import NodeTable


class RowsByKey:
    """For each key, the number of pods with it on each row. ``keys_of`` may read only a pod's name and spec."""

    def __init__(self, table: NodeTable, keys_of: Callable[[Pod], Iterable[Hashable]]) -> None:
        self.table = table
        self._keys_of = keys_of
        self._moves = table.move_cursor()
        self._rows: dict[Hashable, Counter[int]] = {}

    def rows_with(self, keys: Iterable[Hashable]) -> list[int]:
        """The rows with a pod that has one of these keys, in ascending order."""
        self._catch_up()
        return sorted({row for key in keys for row in self._rows.get(key, ())})

    def _catch_up(self) -> None:
        moves = self._moves.read()
        if moves is None:
            self._rows.clear()
            moves = [(pod, row, 1) for row, pods in enumerate(self.table.pods) for pod in pods.values()]
        for pod, row, sign in moves:
            if sign:
                for key in self._keys_of(pod):
                    self._count(key, row, sign)

    def _count(self, key: Hashable, row: int, sign: int) -> None:
        if key not in self._rows:
            self._rows[key] = Counter()
        rows = self._rows[key]
        rows[row] += sign
        if not rows[row]:
            del rows[row]
        if not rows:
            del self._rows[key]
