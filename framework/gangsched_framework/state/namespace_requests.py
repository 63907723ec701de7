"""Keeps the sum of the requests of each namespace's pods up to date, by following the node table's moves."""

from __future__ import annotations

from collections.abc import Container
from functools import reduce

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
        self._summed: frozenset[str] = frozenset()
        self._total = NOTHING
        """The sum over the namespaces in ``_summed``."""

    def of(self, namespace: str) -> Resources:
        self._catch_up()
        return self._with_unknown_nodes(self._sums.get(namespace, NOTHING), (namespace,))

    def of_all(self, namespaces: frozenset[str]) -> Resources:
        """Return the sum over these namespaces. It is kept up to date until a call names other namespaces."""
        self._catch_up()
        if namespaces is not self._summed and namespaces != self._summed:
            sums = (amounts for namespace, amounts in self._sums.items() if namespace in namespaces)
            self._total = reduce(Resources.plus, sums, NOTHING)
        self._summed = namespaces
        return self._with_unknown_nodes(self._total, namespaces)

    def _with_unknown_nodes(self, total: Resources, namespaces: Container[str]) -> Resources:
        for pods in self._table.on_unknown_nodes.pods.values():  # few, and the log does not show them
            for pod in pods.values():
                if pod.namespace in namespaces:
                    total = total.plus(pod.usage.requested)
        return total

    def _catch_up(self) -> None:
        moves = self._cursor.read()
        if moves is None:
            self._sums, self._total = {}, NOTHING
            moves = [(pod, row, 1) for row, pods in enumerate(self._table.pods) for pod in pods.values()]
        for pod, _, sign in moves:
            if sign:
                self._count(pod, sign)

    def _count(self, pod: Pod, sign: int) -> None:
        self._sums[pod.namespace] = self._sums.get(pod.namespace, NOTHING).plus(pod.usage.requested, sign)
        if pod.namespace in self._summed:
            self._total = self._total.plus(pod.usage.requested, sign)
