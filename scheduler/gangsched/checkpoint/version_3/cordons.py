"""Reads the nodes of a checkpoint from before 2.2.0, which does not say how a node got its cordon."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import evolve

from gangsched.host.outages import without_maintenance
from gangsched_framework.node_edits import NEVER_APPLIED
from gangsched_framework.objects import Node


def record_users_cordons(objects: Iterable[object]) -> None:
    """Let the next edit lift the cordon of each node that was updated before, as it did in that release.

    Such a cordon may have come with labels, and then goes with them. The nodes change in place, because they have just
    been decoded and the state refers to each from several places.
    """
    for node in objects:
        if not isinstance(node, Node) or node.last_applied is None or node.last_applied == NEVER_APPLIED:
            continue
        if without_maintenance(node).unschedulable:
            object.__setattr__(node, "last_applied", evolve(node.last_applied, has_cordon=True))
