"""gang: a job gets its minimum of tasks, of each role and of subgroups, or nothing."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched_framework.volcano import PERMIT, JobInfo, Refusal, Session, SubJobInfo, TaskInfo, Vote
from gangsched_framework.volcano.infos import PENDING, RELEASING
from gangsched_framework.volcano.job_status import SCHEDULED, UNSCHEDULABLE, fit_message, scheduled_count
from gangsched_plugins.volcano.base import InTreePlugin

_SHORT = Refusal("NotEnoughResources", "too few tasks found a node")


class Gang(InTreePlugin):
    name = "gang"

    def on_session_open(self, session: Session) -> None:
        session.add_job_valid(_invalid)
        session.add_job_order(lambda job: job.is_ready)
        session.add_job_ready(_ready)
        session.add_job_pipelined(_pipelined)
        session.add_job_starving(lambda job: job.counts.ready + job.counts.pipelined < job.min_available)
        session.add_preemptable(_above_minimum)
        session.add_reclaimable(_above_minimum)
        if session.evicts_gangs:
            session.add_gang_evictable(lambda _job, candidates: candidates)
        if session.has_sub_groups:
            session.add_sub_job_order(lambda sub_job: sub_job.is_ready)
            session.add_sub_job_ready(lambda sub_job: sub_job.is_ready)
            session.add_sub_job_pipelined(lambda sub_job: PERMIT if sub_job.is_pipelined else _SHORT)

    def on_session_close(self, session: Session) -> None:
        for job, diagnosis in session.changed.items():
            if not job.tasks:
                continue
            if job.is_ready:
                session.set_condition(job, SCHEDULED, "tasks in gang are ready to be scheduled")
            elif not _only_leaving(job):
                placeable = sum(task.status == PENDING and task.pod.key in diagnosis.discarded for task in job.tasks)
                missing = job.min_available - job.counts.ready - placeable
                message = f"{missing}/{len(job.tasks)} tasks in gang unschedulable: {fit_message(job, diagnosis)}"
                session.set_condition(job, UNSCHEDULABLE, _SHORT.reason, message)


def _invalid(job: JobInfo) -> Refusal | None:
    """Return why the job has too few pods to be tried, or None. Volcano: ``JobValidFn``."""
    if job.roles and any(job.roles[role].valid < minimum for role, minimum in job.role_minimums.items()):
        return Refusal("NotEnoughPodsOfTask", "Not enough valid pods of each task for gang-scheduling")
    if job.group.sub_groups and not _policies_met(job, job.sub_jobs):
        return Refusal("NotEnoughPodsOfTask", "Not enough valid subGroups of each task for gang-scheduling")
    if job.counts.valid < job.min_available:
        text = f"Not enough valid tasks for gang-scheduling, valid: {job.counts.valid}, min: {job.min_available}"
        return Refusal("NotEnoughTasks", text)
    return None


def _policies_met(job: JobInfo, counted: Sequence[SubJobInfo]) -> bool:
    names = [sub_job.policy for sub_job in counted]
    return all(names.count(policy.name) >= policy.minimum for policy in job.group.sub_groups)


def _ready(job: JobInfo) -> bool:
    """Return whether the job, its tasks and its subgroups have their minimums. Volcano: ``JobReadyFn``."""
    if not job.is_ready or not _roles_met(job, pipelined=False):
        return False
    return not job.group.sub_groups or _policies_met(job, [each for each in job.sub_jobs if each.is_ready])


def _roles_met(job: JobInfo, *, pipelined: bool) -> bool:
    for role, minimum in job.role_minimums.items():
        counts = job.roles[role]
        if counts.ready + counts.best_effort + (counts.pipelined if pipelined else 0) < minimum:
            return False
    return True


def _pipelined(job: JobInfo) -> Vote:
    enough = job.counts.ready + job.counts.best_effort + job.counts.pipelined >= job.min_available
    if enough and job.group.sub_groups:
        enough = _policies_met(job, [each for each in job.sub_jobs if each.is_pipelined])
    return PERMIT if enough and _roles_met(job, pipelined=True) else _SHORT


def _above_minimum(preemptor: TaskInfo, candidates: Sequence[TaskInfo]) -> list[TaskInfo]:
    """The first candidates of each job, as many as it can lose and still have its minimum.

    Volcano: ``PreemptableFn``.
    """
    taken: dict[JobInfo, int] = {}
    victims = []
    for task in candidates:
        job = task.job
        if job.counts.ready - taken.get(job, 0) > job.min_available:
            taken[job] = taken.get(job, 0) + 1
            victims.append(task)
    return victims


def _only_leaving(job: JobInfo) -> bool:
    """Whether the job is below its minimum only because pods are terminating, and no replacement waits."""
    if job.counts.pending or job.counts.pipelined:
        return False
    leaving = any(task.status == RELEASING and task.node_name for task in job.tasks)
    return leaving and scheduled_count(job) >= job.min_available
