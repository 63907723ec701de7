"""A job that fits no node, although a pool could add one that it fits."""

from __future__ import annotations

from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Goal


def lacks_node_of_pool(cluster: Cluster, goal: Goal, on_nodes: Finding) -> Finding | None:
    """The finding that replaces ``on_nodes``, which would blame the job's size or its node rules."""
    if cluster.pools is None or on_nodes.cause not in ("pod-too-large", "constraint"):
        return None
    pools = [cluster.pools.pool_for(pod) for pod in {pod.spec: pod for pod in goal.pending}.values()]
    if not pools or pools[0] is None or None in pools:
        return None
    summary = f"it waits for a node of the pool {pools[0].name}. On the nodes that exist: {on_nodes.summary}"
    return Finding("capacity", summary, row="pool")
