"""Orders the nodes as Volcano's NodeList does: by when the scheduler first saw them. Evictions try that order."""

from __future__ import annotations

from collections.abc import Container

import numpy as np

from gangsched_framework.objects import Node, Pod
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.status import Rows


def is_scheduler(pod: Pod) -> bool:
    """Whether this is a pod of Volcano's own scheduler, by the label that Volcano's chart gives it."""
    return pod.labels.get("app") == "volcano-scheduler"


def eviction_ranks(table: NodeTable, tried_last: Container[str]) -> Rows:
    """Return each node's position in the order in which Volcano tries nodes for evictions.

    The result is an array indexed by the node's row in the node table. The nodes named in ``tried_last`` are moved to
    the end of the order.
    """
    nodes = table.nodes
    rows = list(range(len(nodes)))
    if table.tie_seed is None:  # otherwise the rows are in the drawn order already
        started = _scheduler_start(table) if any(node.is_dated for node in nodes) else None
        rows.sort(key=lambda row: _arrival(nodes[row], started))
    rows.sort(key=lambda row: nodes[row].name in tried_last)
    return np.argsort(rows)


def _scheduler_start(table: NodeTable) -> int | None:
    running = (pod for pods in table.pods for pod in pods.values() if is_scheduler(pod) and pod.node_name)
    return min((pod.status.start_time or pod.creation_timestamp for pod in running), default=None)


def _arrival(node: Node, scheduler_start: int | None) -> tuple[int, int, str]:
    """Return a key that sorts nodes by when Volcano's scheduler first saw them.

    The nodes that existed when the scheduler started come first, by name. The nodes that joined later follow, by
    creation time. The nodes that the simulation created come last.
    """
    if not node.is_dated:
        return 2, node.creation_timestamp, node.name
    if scheduler_start is not None and node.creation_timestamp < scheduler_start:
        # The API server lists by name. Twenty workers then add the nodes at once, so this is only the likeliest order.
        return 0, 0, node.name
    return 1, node.creation_timestamp, node.name
