"""Gives a cordoned node its taint, and lifts the taint with the cordon, as a cluster's node controller does.

The taint matters because a topology spread with ``nodeTaintsPolicy: Honor`` ignores ``spec.unschedulable``.

A node that a server reports gets no taint, because its cluster's own controller adds one. A node that is cordoned in a
dump loses the taint with its cordon. So does a copy such as ``evolve(node, unschedulable=False)``, also in another
engine, a replay or a bare ``Scheduler``. A taint that the user has written stays.
"""

from __future__ import annotations

from attrs import evolve

from gangsched.manifests.reading.context import Context
from gangsched_framework.cordons import CORDON
from gangsched_framework.objects import Node

_TAINTED = "tainted for a cordon"
"""The table of ``Context.facts`` with the names of the nodes that got the taint here."""


class CordonTaints:
    """Adds and lifts its own taints. One that a node came with is left alone.

    The record is kept by name, and not on the node. So it also holds for a node that a program has written out as a
    manifest and applies again, and the node shows no mark that it would lack in a cluster.
    """

    def __init__(self, context: Context) -> None:
        self._context = context

    def following_cordon(self, node: Node, *, may_add: bool) -> Node:
        """Return the node with the taint if it is cordoned and ``may_add`` allows that, and otherwise without it."""
        # A program may have read the node while it was cordoned, and apply it later, renamed or to another engine.
        if any(taint is CORDON for taint in node.taints):
            self._remember(node.name)
        if node.unschedulable and any(taint.key == CORDON.key for taint in node.taints):
            return node
        if node.unschedulable and may_add:
            self._remember(node.name)
            return evolve(node, taints=(*node.taints, CORDON))
        node = self.without_own_taint(node)
        self.forget(node.name)
        return node

    def take_over(self, name: str) -> None:
        """Lift the taint with the next update that leaves the node uncordoned, although another controller added it."""
        self._remember(name)

    def without_own_taint(self, node: Node) -> Node:
        """Return the node as its owner has stated it."""
        if node.name not in self._context.facts.get(_TAINTED, ()):
            return node
        return evolve(node, taints=tuple(taint for taint in node.taints if taint != CORDON))

    def _remember(self, name: str) -> None:
        self._context.facts.setdefault(_TAINTED, {})[name] = "true"

    def forget(self, name: str) -> None:
        self._context.facts.get(_TAINTED, {}).pop(name, None)
