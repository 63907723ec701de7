"""allocate: gives idle resources to the first job of the first queue, then lets all queues compete again."""

from __future__ import annotations

from heapq import heapify, heappop, heappush

from attrs import define, field

from gangsched.engine.volcano.actions.common import by_queue, in_task_order, is_overused, is_schedulable, trace_pick
from gangsched.engine.volcano.search import Refused, Search
from gangsched_framework.volcano import JobInfo, Session, Statement, TaskInfo
from gangsched_framework.volcano.heap import Heap
from gangsched_framework.volcano.infos import INQUEUE, PENDING


@define(eq=False)
class _Worksheet:
    """The tasks of a job that were not tried yet, the next one last, and the roles that found no node."""

    tasks: list[TaskInfo]
    failed_roles: set[str] = field(factory=set)


def allocate(session: Session, search: Search) -> None:
    if "enqueue" not in session.config.actions:
        for job in session.changed:  # a job is always among these when it has become Pending
            if job.phase == PENDING:
                job.phase = INQUEUE
    waiting = by_queue(session, search, lambda job: is_schedulable(session, job) and bool(_tasks(job)))
    if not waiting:
        return
    queue_key = session.queue_key if len(waiting) > 1 else lambda _queue: ()
    arrival = sorted(waiting, key=lambda queue: min([job.uid for job in waiting[queue]]))
    queues = Heap((queue_key(queue), queue) for queue in arrival)
    heaps = {queue: [(session.job_key(job), job) for job in jobs] for queue, jobs in waiting.items()}
    for jobs in heaps.values():
        heapify(jobs)
    sheets: dict[JobInfo, _Worksheet] = {}
    while queues:
        key, queue = queues.pop()
        jobs = heaps[queue]
        if not jobs or is_overused(session, queue, (job for _, job in jobs)):
            continue
        _, job = heappop(jobs)
        if session.tracing:
            rival = min((entry for entry in queues.items if heaps[entry[1]]), default=(key, None))[1]
            trace_pick(session, queue, rival, session.queue_key)
            trace_pick(session, job, jobs[0][1] if jobs else None, session.job_key)
        if not search.will_fail(job):
            sheet = sheets.pop(job, None) or _Worksheet(in_task_order(session, _tasks(job))[::-1])
            if _visit(session, search, job, sheet) and sheet.tasks:
                sheets[job] = sheet
                heappush(jobs, (session.job_key(job), job))
            key = queue_key(queue)
        if (behind := search.next_job(job)) is not None:
            heappush(jobs, (session.job_key(behind), behind))
        queues.push((key, queue))


def _tasks(job: JobInfo) -> list[TaskInfo]:
    return [task for task in job.pending_tasks() if not task.best_effort]


def _visit(session: Session, search: Search, job: JobInfo, sheet: _Worksheet) -> bool:
    """Place tasks until the job is ready, so a job that is ready already gets one more. True if it was committed."""
    statement = Statement(session)
    caches: dict[str, Refused] = {}
    use_cache = "allocate" not in session.config.no_error_cache
    while sheet.tasks:
        task = sheet.tasks.pop()
        if (refusal := session.refusal("allocatable", job.queue, task)) is not None:
            session.refuse(job, refusal)
            continue
        if task.role and task.role in sheet.failed_roles:
            continue
        # Tasks of one role may have volumes on different nodes, so one's refusals say nothing about the next.
        refused = caches.setdefault(task.role, {}) if task.role and use_cache and not task.pod.spec.has_claims else None
        node = search.best_node(task, refused)
        if node is None:
            record_fit_errors(session, search, task, refused)
            sheet.failed_roles.add(task.role)
            if _can_still_be_ready(job, sheet.failed_roles):
                continue
            break
        if task.fits(node.idle):
            statement.allocate(task, node)
        else:
            statement.pipeline(task, node)
        if session.job_ready(job):
            break
    if session.job_ready(job):
        statement.commit()
        return True
    if session.rejection("job_pipelined", job) is None:
        statement.keep()
    else:
        statement.discard()
        search.failed(job)
    return False


def record_fit_errors(session: Session, search: Search, task: TaskInfo, refused: Refused | None) -> None:
    """Count the nodes' reasons only if somebody will read them."""
    if task.job in session.changed:
        session.changed[task.job].fit_errors[task.pod.key] = search.fit_errors(task, refused)
    if session.tracing:
        session.trace(f"task {task.pod.key}: {search.fit_errors(task, refused)}")


def _can_still_be_ready(job: JobInfo, failed_roles: set[str]) -> bool:
    """Volcano's NeedContinueAllocating."""
    if job.min_available >= len(job.tasks):
        return False
    if job.roles and not job.role_minimums:
        others = sum(task.status == PENDING and task.role not in failed_roles for task in job.tasks)
        return job.counts.ready + others >= job.min_available
    failed = ((job.roles[role], minimum) for role, minimum in job.role_minimums.items() if role in failed_roles)
    return all(counts.ready + counts.best_effort >= minimum for counts, minimum in failed)
