"""Mends an engine that was restored from version 2 or 1, where that needs its nodes and controllers."""

from __future__ import annotations

from gangsched.engine.scheduler import Scheduler
from gangsched.host.api_server import ApiServer
from gangsched.host.node_taints import is_ready


def mend(core: Scheduler, server: ApiServer) -> None:
    """Up to 2.0.0, a pod worked on until the taint of its unready node evicted it, and then left even a silent node.

    A loss that is under way ends so too. A deleted node needs no repair, as only the deletion stops its pods' work.
    """
    losses = server.controllers.node_losses
    for name in losses.tainted:
        if (node := core.node(name)) is not None and not is_ready(node):
            losses.only_tainted.add(name)
