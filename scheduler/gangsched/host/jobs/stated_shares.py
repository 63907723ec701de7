"""Takes the amounts that stand in for unstated CPUs and memory out of a ``SharesView``."""

from __future__ import annotations

from collections.abc import Iterable

from attrs import evolve

from gangsched_framework.accounting.shares import JobShare, Natural, QueueShare, SharesView, TreeShare
from gangsched_framework.objects import Node
from gangsched_framework.unstated import unstated_resources


def without_unstated_totals(shares: SharesView, nodes: Iterable[Node]) -> SharesView:
    """Leave out the cluster's total of each unstated resource, and what derives from it. Requests and limits stay."""
    unstated = unstated_resources(node.allocatable for node in nodes)
    if not unstated:
        return shares

    def stated(amounts: Natural) -> Natural:
        return {name: amount for name, amount in amounts.items() if name not in unstated}

    def of_queue(queue: QueueShare) -> QueueShare:
        own_limits = {name: amount for name, amount in queue.capability.items() if name in unstated}
        queue = evolve(queue, real_capability={**stated(queue.real_capability), **own_limits})
        return evolve(queue, dominant="", dominant_share=0.0) if queue.dominant in unstated else queue

    def of_job(job: JobShare) -> JobShare:
        return evolve(job, dominant="", share=0.0) if job.dominant in unstated else job

    def of_tree(level: TreeShare) -> TreeShare:
        level = evolve(level, children=tuple(map(of_tree, level.children)))
        return evolve(level, dominant="", share=0.0) if level.dominant in unstated else level

    return evolve(
        shares,
        total=stated(shares.total),
        queues=tuple(map(of_queue, shares.queues)),
        jobs=tuple(map(of_job, shares.jobs)),
        rounds=tuple(evolve(each, offered=stated(each.offered)) for each in shares.rounds),
        tree=None if shares.tree is None else of_tree(shares.tree),
    )
