"""backfill: places the tasks that request nothing. Queue limits do not apply to them."""

from __future__ import annotations

from gangsched.engine.volcano.actions.common import by_queue, in_order, in_task_order, is_schedulable
from gangsched.engine.volcano.actions.placing import record_fit_errors
from gangsched.engine.volcano.search import EVERYWHERE, Search
from gangsched.engine.volcano.surprises import warn_of_crossing
from gangsched_framework.volcano import JobInfo, Session, Statement, TaskInfo
from gangsched_framework.volcano.infos import ALLOCATED, PIPELINED
from gangsched_framework.volcano.statement import dispatch, unpipeline


def backfill(session: Session, search: Search) -> None:
    for job in session.changed:
        for task in job.tasks if job.counts.pipelined else ():
            if task.best_effort and task.status == PIPELINED and is_schedulable(session, job):
                unpipeline(session, task)
    waiting = by_queue(search, lambda job: job.counts.best_effort > 0 and is_schedulable(session, job))
    if not waiting:
        return
    tasks = [
        task
        for queue in in_order(session, waiting, session.queue_key)
        for job in in_order(session, waiting[queue], session.job_key)
        for task in in_task_order(session, [task for task in job.pending_tasks() if task.best_effort])
    ]
    unbound: dict[JobInfo, list[TaskInfo]] = {}
    for task in tasks:
        job, node = task.job, search.best_node(task, None)
        if search.on_choice is not None:
            search.on_choice(session, task, EVERYWHERE, node)
        if node is None:
            record_fit_errors(session, search, task, None)
            continue
        if job not in unbound:
            unbound[job] = [each for each in job.tasks if each.status == ALLOCATED]
        statement = Statement(session)
        statement.allocate(task, node)
        if session.job_ready(job):
            first = len(session.binds)
            statement.commit()
            while unbound[job]:
                dispatch(session, unbound[job].pop(0))
            # Volcano's Session.Allocate iterates over a map, so the newest task need not be bound first.
            session.binds[first:] = sorted(session.binds[first:], key=lambda each: each.uid)
        else:
            statement.keep()
            unbound[job].append(task)
    for job in unbound:
        if job.sub_jobs and session.job_ready(job):
            warn_of_crossing(session, job, "give every pod a request")
