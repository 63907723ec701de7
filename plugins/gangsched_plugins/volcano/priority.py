"""priority: higher priorities are served first and may preempt lower ones."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched_framework.volcano import Session, TaskInfo
from gangsched_plugins.volcano.base import InTreePlugin


class Priority(InTreePlugin):
    name = "priority"

    def on_session_open(self, session: Session) -> None:
        session.add_job_order(lambda job: -job.priority)
        session.add_task_order(lambda task: -task.priority)
        if session.has_sub_groups:
            session.add_sub_job_order(lambda sub_job: -sub_job.priority)
        session.add_preemptable(_lower)
        if session.evicts_gangs:
            session.add_gang_evictable(lambda _job, candidates: candidates)  # gangpreempt offers only lower priorities
        session.add_job_starving(lambda job: job.counts.ready + job.counts.pipelined < len(job.tasks))


def _lower(preemptor: TaskInfo, candidates: Sequence[TaskInfo]) -> list[TaskInfo]:
    """Between jobs the jobs' priorities count; inside a job, the tasks'."""
    job = preemptor.job
    return [
        task
        for task in candidates
        if (task.priority < preemptor.priority if task.job is job else task.job.priority < job.priority)
    ]
