"""Finds the nodes whose pods use a PersistentVolumeClaim, without a search of all pods."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from gangsched_framework.claims.of_pod import volume_claims
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.state.node_table import NodeTable


class ClaimUsers:
    """For each claim in use, the number of its pods on each row. It follows the pods that arrive and leave."""

    def __init__(self, table: NodeTable) -> None:
        self._table = table
        self._moves = table.move_cursor()
        self._rows: dict[str, Counter[int]] = {}

    def nodes_of(self, claims: Iterable[str]) -> list[NodeInfo]:
        """The nodes with a pod that uses one of these claims, in node order."""
        self._catch_up()
        rows = {row for key in claims for row in self._rows.get(key, ())}
        return [self._table.infos[row] for row in sorted(rows)]

    def _catch_up(self) -> None:
        moves = self._moves.read()
        if moves is None:
            self._rows.clear()
            moves = [(pod, row, 1) for row, pods in enumerate(self._table.pods) for pod in pods.values()]
        for pod, row, sign in moves:
            if sign and pod.spec.has_claims:
                for key in volume_claims(pod):
                    self._count(key, row, sign)

    def _count(self, key: str, row: int, sign: int) -> None:
        rows = self._rows.setdefault(key, Counter())
        rows[row] += sign
        if not rows[row]:
            del rows[row]
        if not rows:
            del self._rows[key]
