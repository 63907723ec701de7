"""The subgroups of a job that have tasks to place, and their order (organizeJobWorksheet)."""

from __future__ import annotations

from collections import Counter

from attrs import define

from gangsched.engine.volcano.actions.common import in_task_order
from gangsched.engine.volcano.actions.placing import placeable
from gangsched_framework.volcano import JobInfo, Session, SubJobInfo, TaskInfo
from gangsched_framework.volcano.callbacks import Key


@define(eq=False)
class SubJobSheet:
    """``tasks``: those not tried yet, the next one last. ``required`` subgroups make up the policies' minimums."""

    tasks: dict[SubJobInfo, list[TaskInfo]]
    required: set[SubJobInfo]

    @classmethod
    def of(cls, session: Session, job: JobInfo) -> SubJobSheet:
        sub_jobs = job.sub_jobs or [SubJobInfo(job, "", None, job.min_available, tasks=job.tasks, counts=job.counts)]
        sheet = cls({each: in_task_order(session, t)[::-1] for each in sub_jobs if (t := placeable(each))}, set())
        if job.group.sub_groups:
            missing = Counter[str | None]({policy.name: policy.minimum for policy in job.group.sub_groups})
            missing.subtract(each.policy for each in sub_jobs if session.sub_job_ready(each))
            for each in sorted(sub_jobs, key=session.sub_job_key):
                if missing[each.policy] > 0 and not session.sub_job_ready(each):
                    missing[each.policy] -= 1
                    sheet.required.add(each)
        return sheet

    def entry(self, session: Session, sub_job: SubJobInfo) -> tuple[bool, Key, SubJobInfo]:
        return sub_job not in self.required, session.sub_job_key(sub_job), sub_job

    def line(self, session: Session) -> list[tuple[bool, Key, SubJobInfo]]:
        """The subgroups in order. The sorted list is also a valid heap."""
        return sorted([self.entry(session, each) for each in self.tasks])
