"""reclaim: a starving job of a queue below its share evicts tasks of other queues."""

from __future__ import annotations

from gangsched.engine.volcano.actions.common import by_queue, in_order, is_overused, is_starving
from gangsched.engine.volcano.actions.eviction import NEVER, NO_VICTIMS, evict_for_job, evict_on_node
from gangsched.engine.volcano.search import Search
from gangsched_framework.volcano import NodeInfo, Refusal, Session, Statement, TaskInfo
from gangsched_framework.volcano.infos import RUNNING


def reclaim(session: Session, search: Search) -> None:
    """All jobs of a queue are served before the next queue."""
    starving = by_queue(search, lambda job: is_starving(session, job))
    for queue in in_order(session, starving, session.queue_key):
        if not is_overused(session, queue, starving[queue]):
            for job in in_order(session, starving[queue], session.job_key):
                evict_for_job(session, search, job, _reclaim)


def _reclaim(session: Session, search: Search, statement: Statement, task: TaskInfo) -> Refusal | None:
    """Evict tasks of other queues for one task.

    Unlike preempt, this does not score the nodes.
    """
    if task.pod.preemption_policy == "Never":
        return NEVER
    queue = task.job.queue
    if (refusal := session.refusal("preemptive", queue, task)) is not None:
        return refusal

    def fits(node: NodeInfo) -> bool:
        return task.fits(node.future_idle) and session.predicate(task, node) is None

    for node in search.reclaim_nodes(task):
        candidates = [
            other
            for other in session.tasks_on(node)
            if other.job.queue is not queue
            and other.status == RUNNING
            and other.preemptable
            and other.job.queue.queue.reclaimable
        ]
        if candidates and (found := evict_on_node(session, "reclaimable", task, node, candidates, fits)) is not None:
            statement.merge(found)
            return None
    return NO_VICTIMS
