"""Reads the nodes of a checkpoint from before 1.1.0, which does not say who put a taint on a node."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence

from gangsched.manifests.objects.pools import HOSTNAME
from gangsched.manifests.reading.unchecked import dig
from gangsched_framework.node_edits import LastApplied
from gangsched_framework.objects import Node, Pool, Taint
from gangsched_framework.pool_nodes import POOL_NAME
from gangsched_framework.uids import is_server_uid


def record_users_taints(objects: Sequence[object], state: object) -> None:
    """Record on each node which taints are the user's, so that an edit lifts them as it did in that release.

    The nodes change in place, because they have just been decoded and ``state`` refers to each from several places.
    """
    pools = {each.name: each for each in objects if isinstance(each, Pool)}
    made_up_uids = dig(state, "decoder", "created") or ()
    for node in objects:
        if isinstance(node, Node) and (taints := _users_taints(node, pools, made_up_uids)):
            own = LastApplied(taints=tuple((taint.key, taint.effect) for taint in taints))
            object.__setattr__(node, "last_applied", own)


def _users_taints(node: Node, pools: Mapping[str, Pool], made_up_uids: Container[str]) -> Sequence[Taint]:
    """Return the taints that need a record. An edit then replaced them all, so an edited node has only the user's."""
    if any(node is each.template for each in pools.values()):  # new nodes would inherit its record
        return ()
    if (pool := pools.get(node.labels.get(POOL_NAME, ""))) is not None:
        return [taint for taint in node.taints if taint not in pool.template.taints]
    if is_server_uid(node.uid):
        # The reader made up a uid for the user's manifest, and the edit dropped each label that it did not repeat.
        is_edited = f"Node|{node.name}" in made_up_uids or HOSTNAME not in node.labels
        return node.taints if is_edited else ()
    return () if node.written_allocatable else node.taints  # all of the user's own manifest counts without a record
