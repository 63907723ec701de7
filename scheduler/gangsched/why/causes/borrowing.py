"""Names ``Proportion.borrow`` for a job that only its queue's share holds back."""

from __future__ import annotations

from collections.abc import Iterator
from functools import reduce

from gangsched.host.unheeded.queue_advice import SET_BORROW
from gangsched.why.causes.shortage import Shortage
from gangsched.why.state.queues import limit_from_guarantees, own_limit
from gangsched_framework.accounting.vectors import plus
from gangsched_framework.fair_order import FairOrder, TenantLimitPlugin
from gangsched_framework.objects import Pod
from gangsched_plugins.common.share_limit import has_share_limit
from gangsched_plugins.names import PROPORTION


def borrowing_hint(shortage: Shortage) -> Iterator[str]:
    """A line on the argument, if both the nodes and the queue's real capability have room for the job's next pods."""
    cluster, attempt, nodes = shortage.cluster, shortage.attempt, shortage.nodes
    profile = cluster.view.profiles.get(shortage.pod.scheduler_name)
    order = None if profile is None or cluster.jobs.in_sessions(shortage.pod) else profile.fair_order
    if not attempt.queue or order is None or not has_share_limit(order):
        return
    pods = shortage.next_pods()
    if _refusing_sorts(order, cluster.queue_of(pods[0]), pods) != [PROPORTION]:
        return
    exceeds_real_capability = own_limit(cluster, pods, attempt) or limit_from_guarantees(cluster, pods)
    without_node = nodes.pack(nodes.hardest_first(pods), rules=True, rows=shortage.domain)
    lacks_any_domain = shortage.domain_text and shortage.domain is None
    if not (exceeds_real_capability or without_node or lacks_any_domain):
        yield f"To let queues borrow what is free, {SET_BORROW}."


def _refusing_sorts(order: FairOrder, queue: str, pods: list[Pod]) -> list[str]:
    """Return the names of the sorts whose limit keeps the queue from taking these pods."""
    tenant, request = order.account(queue), reduce(plus, map(order.accounts.vector, pods))
    return [
        sort.name
        for sort in order.plugins
        if isinstance(sort, TenantLimitPlugin) and sort.name not in order.without_limit
        if sort.overused(tenant) or sort.refuses(tenant, request)
    ]
