"""The remedy for a pool of a real autoscaler that is at its limit."""

from __future__ import annotations

from attrs import evolve

from gangsched.why.evidence.autoscaler import Autoscalers
from gangsched.why.model import Autoscaling, Remedy
from gangsched.why.wording import counted
from gangsched_framework.objects import Node

RAISE_POOL_MAXIMUM = "raise-pool-maximum"


def as_higher_maximum(autoscalers: Autoscalers, limit: Autoscaling, remedy: Remedy) -> Remedy:
    """Reword ``add-nodes`` if its nodes are the full pool's. The trial that added them is the proof."""
    if remedy.kind != "add-nodes" or remedy.count is None or remedy.count <= limit.coming:
        return remedy
    node = next(obj for obj in remedy.change.add if isinstance(obj, Node))
    pool = autoscalers.pool_of(node)
    if limit.pool and pool not in ("", limit.pool):
        return remedy
    more = remedy.count - limit.coming
    name = f"the pool {limit.pool}" if limit.pool else "its pool"
    text = f"raise the maximum of {name} by {counted(more, 'node')}, so that the autoscaler can {remedy.text}"
    return evolve(remedy, kind=RAISE_POOL_MAXIMUM, count=more, text=text)
