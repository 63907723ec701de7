"""What the engine asks the in-tree volume plugins, so that a pod whose volumes are bound keeps the fast paths.

Such a plugin has a *rule* for a pod if its Filter reads only the Node object. It then gives a column, as NodeAffinity
does. With the empty rule it is *idle*, and is left out. Reserve and binding still run it, and a user's subclass is
always called node by node.

The engine asks again whenever it looks up the pod's column, so the pod gets another column after a change of its claim.
No cached failure or board needs to be dropped, because their keys contain the columns. A suspended tree looks up no
column, so the queue notes its claims.
"""

from __future__ import annotations

from collections.abc import Hashable
from typing import Protocol, TypeGuard

from gangsched_framework.columns import FilterColumn
from gangsched_framework.objects import Pod
from gangsched_framework.runtime.in_tree import is_in_tree
from gangsched_framework.state.node_table import NodeTable

Rule = tuple[Hashable, ...]
IDLE: Rule = ()


class HasRules(Protocol):
    """A volume plugin that can tell when a pod's claims leave it nothing to read but the Node object."""

    name: str

    def rule_for(self, pod: Pod) -> Rule | None:
        """Return all that Filter reads of the pod's claims; None if the plugin must be called for each node.

        With a rule, PreFilter passes, all nodes score 0, and Reserve succeeds without a write wherever Filter passes.
        The pod has claims, but no claim templates. The answer must cost no search of nodes or pods.

        A rule must hold until one of the pod's claims changes, or the volume that such a claim names, or until a
        CSINode with limits arrives. Only those changes resume a job whose retries are skipped. So it must not rest on a
        StorageClass, on other pods or on an assumed write.
        """
        ...

    def column_of(self, rule: Rule, table: NodeTable) -> FilterColumn | None:
        """Return the Filter for a rule that is not empty. A plugin that has no such rule needs no such method."""
        ...


def has_rules(plugin: object) -> TypeGuard[HasRules]:
    """Return whether the engine may ask ``rule_for``. A user's subclass inherits it, but may have more work."""
    return is_in_tree(plugin) and hasattr(plugin, "rule_for")
