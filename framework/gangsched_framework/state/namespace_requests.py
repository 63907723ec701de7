"""Keeps the sum of the requests of each namespace's pods up to date, by following the node table's moves."""

from __future__ import annotations

from gangsched_framework.objects import Pod
from gangsched_framework.resources import NOTHING, Resources
from gangsched_framework.state.node_table import NodeTable


class NamespaceRequests:
    """Keeps, for each namespace, the total resource requests of the pods that are assigned to nodes.

    Each read updates the totals from the node table's log of added and removed pods, so a read processes only the
    changes since the previous read. All pods are counted again only when the table restarts that log, which happens
    after nodes are added or removed.
    """

    def __init__(self, table: NodeTable) -> None:
        self._table = table
        self._cursor = table.move_cursor()
        self._sums: dict[str, Resources] = {}

    def of(self, namespace: str) -> Resources:
        self._catch_up()
        total = self._sums.get(namespace, NOTHING)
        for pods in self._table.on_unknown_nodes.pods.values():  # few, and the log does not show them
            for pod in pods.values():
                if pod.namespace == namespace:
                    total = total.plus(pod.usage.requested)
        return total

    def _catch_up(self) -> None:
        moves = self._cursor.read()
        if moves is None:
            self._sums = {}
            moves = [(pod, row, 1) for row, pods in enumerate(self._table.pods) for pod in pods.values()]
        for pod, _, sign in moves:
            if sign:
                self._count(pod, sign)

    def _count(self, pod: Pod, sign: int) -> None:
        self._sums[pod.namespace] = self._sums.get(pod.namespace, NOTHING).plus(pod.usage.requested, sign)
