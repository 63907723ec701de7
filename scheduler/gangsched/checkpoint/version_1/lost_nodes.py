"""Takes up the nodes that were lost before a checkpoint of version 1. Up to 1.14.0, they at most caused a warning.

Such a file does not say when a node was lost, so the time that its pods have left counts from the saved instant.
"""

from __future__ import annotations

from gangsched.engine.scheduler import Scheduler
from gangsched.host.api_server import ApiServer
from gangsched.host.node_losses import OF_LOST_NODE
from gangsched.host.node_taints import following_readiness
from gangsched.host.server.server_objects import uid_on_server
from gangsched_framework.objects import Node

_OF_TAINTS = "field Node taints"
"""The subject of the warning that a new NoExecute taint has evicted nothing."""


def follow_lost_nodes(core: Scheduler, server: ApiServer) -> None:
    """Start the evictions that the old release left out. A deleted node's warning stays until its pods leave."""
    context = server._decoder.context
    context.facts.pop("lost nodes", None)  # when each of those warnings was given
    if not server.has_controllers:
        return
    named = [subject.removeprefix(OF_LOST_NODE) for subject in context._warned if subject.startswith(OF_LOST_NODE)]
    _withdraw_outdated_warnings(core, server, named)
    has_unheeded_taint = _OF_TAINTS in context._warned
    context.withdraw(_OF_TAINTS)
    losses = server.controllers.node_losses
    for name in _deleted_nodes(core, server, named):
        losses.start_countdown(name)
    for node in list(core.world.nodes.values()):
        tainted = following_readiness(None, node)
        if tainted is not node:
            core.add(tainted)
        if (tainted is not node or has_unheeded_taint) and _is_users(node):
            losses.note_tainted(node.name)


def _withdraw_outdated_warnings(core: Scheduler, server: ApiServer, named: list[str]) -> None:
    """A node that exists is Ready again or gets its taint now, and one without pods has nothing left to lose."""
    for name in named:
        if core.node(name) is not None or not server.jobs.by_node().pods(name):
            server._decoder.context.withdraw(OF_LOST_NODE + name)


def _deleted_nodes(core: Scheduler, server: ApiServer, named: list[str]) -> list[str]:
    """Return the nodes that have existed, and are gone without their pods.

    A pod on an unknown node does not show that, since a dump may lack some nodes. The warnings name at most five.
    """
    had_binding = [pod.node_name for pod in core.world.pods.values() if pod.node_name and server.has_bound(pod)]
    existed = dict.fromkeys((*named, *had_binding))
    return [name for name in existed if core.node(name) is None and name not in server.nodes.outages.down]


def _is_users(node: Node) -> bool:
    """Whether the user has written the node or added a taint to it. A dump's tainted node keeps its pods."""
    return not uid_on_server(node) or bool(node.last_applied and node.last_applied.taints)
