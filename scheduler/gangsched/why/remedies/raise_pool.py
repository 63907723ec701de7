"""The remedy for a pool that is at its maximum: a simulated Pool, or one of a real autoscaler."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from gangsched.why.evidence.autoscaler import Autoscalers
from gangsched.why.evidence.pools import pods_for_new_nodes, pool_verdict
from gangsched.why.model import Autoscaling, Change, Remedy
from gangsched.why.remedies.proof import Prover
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.wording import counted
from gangsched_framework.objects import Node

RAISE_POOL_MAXIMUM = "raise-pool-maximum"


def raise_pool_maximum(cluster: Cluster, _: Finding, prover: Prover) -> Iterator[Remedy | None]:
    limit = pool_verdict(cluster.view.nodes, cluster, prover.goal.pending)
    if cluster.pools is None or limit is None or limit.state != "at-limit" or not limit.pool:
        return
    pool = cluster.view.pools[limit.pool]

    def raised(more: int) -> Remedy:
        most = pool.max + more
        change = Change(patch=((evolve(pool, max=most), {"spec": {"max": most}}),))
        text = f"raise the maximum of the pool {pool.name} from {pool.max:,} to {most:,}"
        return Remedy(RAISE_POOL_MAXIMUM, text, change, more)

    own = cluster.pools.count_new_nodes(pool, pods_for_new_nodes(cluster, cluster.pools, prover.goal.pending))
    # Other pending pods may take the new nodes first, but each needs at most one.
    pending = sum(not pod.node_name for pod in cluster.pods.values())
    yield prover.smallest(raised, own, pending, per_node=1)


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
