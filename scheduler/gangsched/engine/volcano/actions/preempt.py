"""preempt: a starving job evicts tasks of other jobs of its own queue, then less important tasks of its own."""

from __future__ import annotations

from collections.abc import Container, Mapping
from functools import partial

from gangsched.engine.volcano.actions.common import by_queue, in_order, is_starving, pending_in_order
from gangsched.engine.volcano.actions.eviction import NEVER, NO_VICTIMS, evict_for_job, evict_on_node
from gangsched.engine.volcano.search import Search
from gangsched_framework.status import Code, Status
from gangsched_framework.volcano import JobInfo, NodeInfo, QueueInfo, Refusal, Session, Statement, TaskInfo
from gangsched_framework.volcano.infos import BOUND, PENDING, RUNNING

_TOPOLOGY = Refusal("NetworkTopology", "preempt evicts nobody for a job that has a networkTopology")
_NO_PRE_FILTERS = Status(Code.ERROR, ("the pre-filters have not run",))


def preempt(session: Session, search: Search) -> None:
    starving = by_queue(search, lambda job: is_starving(session, job) and not _passed_over(session, job))
    untried = _nominated_at_limit(session, starving)
    attempt = partial(_preempt, untried=untried)
    for queue in in_order(session, starving, session.queue_key):
        jobs = starving[queue]
        for job in in_order(session, jobs, session.job_key):
            evict_for_job(session, search, job, attempt)
        for job in sorted(jobs, key=lambda job: (job.uid, job.key)):
            _preempt_inside(session, search, job)


def _nominated_at_limit(session: Session, starving: Mapping[QueueInfo, list[JobInfo]]) -> set[TaskInfo]:
    """The nominated tasks that allocate has skipped, because their queue is at its limit.

    Volcano runs a task's pre-filters only when it looks for a node. Without them, the plugin predicates refuses every
    node, also the nominated one.
    """
    if not any(plugin == "predicates" for plugin, _, _ in session.callbacks["predicate"]):
        return set()
    return {
        task
        for queue, jobs in starving.items()
        for job in jobs
        for task in job.tasks
        if task.pod.status.nominated_node_name and task.status == PENDING
        if session.refusal("overused", queue) or session.refusal("allocatable", queue, task)
    }


def _preempt_inside(session: Session, search: Search, job: JobInfo) -> None:
    """Pipeline the job's tasks until one fails. As in Volcano, each is committed without regard to the gang."""
    for task in pending_in_order(session, search, job):
        statement = Statement(session)
        if _preempt(session, search, statement, task, inside_job=True) is not None:
            break
        statement.commit()


def _passed_over(session: Session, job: JobInfo) -> bool:
    if not job.sub_jobs or not job.has_topology:
        return False
    session.refuse(job, _TOPOLOGY)
    lower = (other.priority < job.priority and other.counts.ready for other in job.queue.jobs.values())
    if job in session.changed and "gangpreempt" not in session.config.actions and any(lower):
        session.warn(
            job, "preempt topology", f"{_TOPOLOGY.message}; add the action gangpreempt to Volcano's configuration"
        )
    return True


def _preempt(
    session: Session,
    search: Search,
    statement: Statement,
    task: TaskInfo,
    inside_job: bool = False,
    untried: Container[TaskInfo] = (),
) -> Refusal | None:
    """Pipeline the task on the best node where that is possible, with or without victims (normalPreempt)."""
    if (refusal := _not_eligible(session, task, is_untried=task in untried)) is not None:
        return refusal
    job = task.job

    def fits(node: NodeInfo) -> bool:
        if not task.fits(node.future_idle) or session.refusal("allocatable", job.queue, task) is not None:
            return False
        return session.predicate(task, node) is None

    for node in search.preempt_nodes(task, inside_job=inside_job):
        candidates = [
            other
            for other in session.tasks_on(node)
            if other.job.queue is job.queue
            and (other.job is job) == inside_job
            and other.status in (BOUND, RUNNING)
            and other.preemptable
            and (other.best_effort or not task.best_effort)
        ]
        if (found := evict_on_node(session, "preemptable", task, node, candidates, fits)) is not None:
            statement.merge(found)
            return None
    return NO_VICTIMS


def _not_eligible(session: Session, task: TaskInfo, *, is_untried: bool) -> Refusal | None:
    """Volcano's taskEligibleToPreempt: a nominated pod waits for its node unless a predicate now refuses it.

    After such a refusal, or if its queue is at its limit (``is_untried``), the pod may preempt again once no pod of
    lower priority is terminating on that node. If no eviction could cure the refusal, as with a taint, or if the node
    is gone, it may preempt at once.
    """
    if task.pod.preemption_policy == "Never":
        return NEVER
    name = task.pod.status.nominated_node_name
    node = session.node(name)
    if node is None:
        return None
    if (status := _NO_PRE_FILTERS if is_untried else _refusal_of(session, task, node)) is not None:
        leaving = any(other.pod.deleting and other.pod.priority < task.pod.priority for other in session.tasks_on(node))
        if status.code is Code.UNSCHEDULABLE_AND_UNRESOLVABLE or not leaving:
            return None
    return Refusal("Nominated", f"the pod has preempted before and waits for node {name}")


def _refusal_of(session: Session, task: TaskInfo, node: NodeInfo) -> Status | None:
    return session.pre_predicate(task) or session.predicate(task, node)
