"""Replaces single tasks of a wide job, so that the session cache need not read the others again.

A job's tasks are sorted by their pods' keys. Only a controller's succeeded pod is out of order: it comes last.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Collection, Iterable
from functools import reduce
from operator import attrgetter

from gangsched.engine.volcano.owned import has_reason
from gangsched.engine.volcano.tasks import count_task
from gangsched_framework.accounting.vectors import Vector, minus, plus
from gangsched_framework.objects import POD_GROUP
from gangsched_framework.volcano.infos import PENDING, RUNNING, JobInfo, TaskInfo

FEW_TASKS = 8
"""A job with more tasks is wide."""

_pod_key = attrgetter("pod.key")


def tasks_of(job: JobInfo, pods: Collection[str]) -> list[TaskInfo]:
    """The job's tasks for these pod keys, in order."""
    return [job.tasks[at] for at in _positions(job, pods)]


def take_out(job: JobInfo, pods: Collection[str]) -> list[TaskInfo]:
    """Remove and return the tasks of these pods, and that of a controller's succeeded pod."""
    gone = [job.tasks.pop()] if _is_succeeded_sibling(job, job.tasks[-1]) else []
    gone += [job.tasks.pop(at) for at in reversed(_positions(job, pods))]
    for task in gone:
        count_task(job, task, -1)
    return gone


def put_in(job: JobInfo, tasks: Iterable[TaskInfo]) -> None:
    """Insert tasks that the job already counts. A controller's succeeded pod must come last among them."""
    for task in tasks:
        if _is_succeeded_sibling(job, task):
            job.tasks.append(task)
        else:
            insort(job.tasks, task, key=_pod_key)


def hand_over(old: JobInfo, new: JobInfo) -> None:
    """Move the tasks, their counts and their sums to the job's successor."""
    new.tasks = old.tasks
    new.counts = old.counts
    new.roles = old.roles
    new.allocated = old.allocated
    new.gated = old.gated
    old.tasks = []
    for task in new.tasks:
        task.job = new


def request_after(request: Vector, *, gone: Iterable[TaskInfo], new: Iterable[TaskInfo]) -> Vector:
    """What a job requests once ``new`` has replaced ``gone``."""
    return reduce(minus, _requests(gone), reduce(plus, _requests(new), request))


def without_reason(tasks: Iterable[TaskInfo]) -> set[str]:
    """The keys of the waiting pods whose condition is yet to be written. A gated pod gets none."""
    waiting = (task.pod for task in tasks if task.status == PENDING)
    return {pod.key for pod in waiting if not pod.scheduling_gates and not has_reason(pod)}


def _requests(tasks: Iterable[TaskInfo]) -> list[Vector]:
    """The requests of the tasks that were pending or held resources when they were read.

    This asks the pods, because a session may have changed the status of a task since.
    """
    return [task.request for task in tasks if task.pod.status.phase in (PENDING, RUNNING) and not task.pod.deleting]


def _is_succeeded_sibling(job: JobInfo, task: TaskInfo) -> bool:
    return task.pod.terminal and job.key.kind != POD_GROUP


def _positions(job: JobInfo, pods: Collection[str]) -> list[int]:
    tasks = job.tasks
    end = len(tasks)
    if tasks and _is_succeeded_sibling(job, tasks[-1]):
        end -= 1
    positions = []
    for key in sorted(pods):
        at = bisect_left(tasks, key, hi=end, key=_pod_key)
        if at < end and tasks[at].pod.key == key:
            positions.append(at)
    return positions
