"""Reads the nodes of a checkpoint from before 1.1.0, which does not say who put a taint on a node."""

from __future__ import annotations

from attrs import evolve

from gangsched.manifests.objects.pools import HOSTNAME
from gangsched_framework.node_edits import LastApplied
from gangsched_framework.objects import Node
from gangsched_framework.pool_nodes import POOL_NAME
from gangsched_framework.uids import is_server_uid


def with_users_taints(node: Node) -> Node:
    """Return the node with its taints recorded as the user's, so that an edit lifts them as it did in that release.

    An edit then replaced all labels. So a node that still has the labels of its server or pool counts as unedited.
    """
    is_from_server = is_server_uid(node.uid)
    is_unedited = POOL_NAME in node.labels or (is_from_server and HOSTNAME in node.labels)
    is_users_manifest = bool(node.written_allocatable) and not is_from_server  # all of it is the user's anyway
    if not node.taints or is_unedited or is_users_manifest:
        return node
    return evolve(node, last_applied=LastApplied(taints=tuple((taint.key, taint.effect) for taint in node.taints)))
