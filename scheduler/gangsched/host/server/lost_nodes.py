"""Warns of a node that is deleted or not Ready, because the controllers that would react to that are not simulated."""

from __future__ import annotations

from collections.abc import Container

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.host.lifecycle import Lifecycle
from gangsched.manifests.objects.nodes import is_down
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.expansion import Identity
from gangsched_framework.objects import Node

LOST_NODES = "lost nodes"
"""The table of ``Context.facts`` with the time of each warning that the rest of its instant may still withdraw."""
_SUBJECT = "field lost Node/"
_MOST_NAMED = 5
_ADVICE = "to fail a node, use Engine.drain or whatif --drain instead, or --failures in a replay"


def is_open_but_not_ready(node: Node) -> bool:
    """Whether the node's status says that it is not Ready, while its spec lets it take pods."""
    is_not_ready = ("Ready", "False") in node.conditions or ("Ready", "Unknown") in node.conditions
    return is_not_ready and not node.unschedulable and not is_down(node)


def warn_if_lost(context: Context, lifecycle: Lifecycle, name: str, node: Node | None) -> None:
    """Warn if the node is lost, but still runs or takes pods. ``node`` is None for one that is deleted."""
    if node is None:
        pods = lifecycle.jobs.by_node().pods(name)
        if all(pod.deleting or belongs_to_node(pod) or pod.key in lifecycle.victims for pod in pods):
            return
        problem = "it is deleted, but its pods keep running, whereas a cluster would delete them"
    elif is_open_but_not_ready(node):
        problem = "it is not Ready, but that alone keeps no pod off it, whereas a cluster would taint it"
    else:
        return
    named = [subject for subject in context._warned if subject.startswith(_SUBJECT)]
    if _SUBJECT + name not in named and len(named) < _MOST_NAMED:
        context.where, context.label = "", f"Node/{name}"
        context.warn_once(_SUBJECT + name, f"{problem}; {_ADVICE}")
        context.facts.setdefault(LOST_NODES, {})[name] = str(lifecycle.jobs.core.now)


def recheck_lost_nodes(context: Context, lifecycle: Lifecycle, watched: Container[Identity] = ()) -> None:
    """Withdraw this instant's warnings that no longer hold, and those about nodes that a watch has reported."""
    core = lifecycle.jobs.core
    for name, time in context.facts.pop(LOST_NODES, {}).items():
        if int(time) == core.now:
            context.withdraw(_SUBJECT + name)
            if ("Node", "default", name) not in watched:
                warn_if_lost(context, lifecycle, name, core.node(name))
