"""Which jobs an action must see when the queues form a hierarchy.

A hierarchical queue order is not transitive, and one queue's allocation changes the shares of others. So even a queue
whose jobs all fail affects which queue comes next, and the backlog must not leave it out.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from heapq import merge
from operator import attrgetter

from gangsched.engine.accel.sessions.backlog import JobGroup, SessionBacklog
from gangsched.engine.accel.sessions.node_amounts import NodeAmounts
from gangsched.engine.volcano.actions.placing import placeable
from gangsched_framework.volcano import JobInfo, QueueInfo, Session
from gangsched_framework.volcano.infos import PENDING

_uid = attrgetter("uid")


def order_matters(session: Session, backlog: SessionBacklog) -> bool:
    """False if at most one queue has a job that the running action may serve or must explain."""
    if session.action not in ("enqueue", "allocate", "backfill"):  # an eviction can give other jobs a chance
        return True
    competing = 0
    for queue in backlog.queues():
        if backlog.changed(queue) or any(not backlog.blocked(queue, group) for group in backlog.groups(queue)):
            competing += 1
            if competing > 1:
                return True
    return False


class HierarchicalTurns:
    """Gives each queue the same turns as the plain search would, as long as they can matter. It serves one action."""

    def __init__(self, session: Session, backlog: SessionBacklog, amounts: NodeAmounts, *, stable_order: bool) -> None:
        self._session = session
        self._backlog = backlog
        self._amounts = amounts
        self._one_by_one = session.action == "allocate" and stable_order and not session.topology.problem
        self._behind: dict[JobInfo, Iterator[JobInfo]] = {}
        # What allocate may still serve. Nodes and queues only fill up, so an entry that is dropped stays hopeless.
        self._hopeful_groups: list[tuple[QueueInfo, JobGroup]] = []
        self._hopeful_jobs: list[JobInfo] = []
        self._unvisited: dict[JobGroup, int] = {}
        self._handed_out: set[JobInfo] = set()  # the unchanged jobs that allocate has received but not visited yet

    def jobs(self, queue: QueueInfo) -> Iterable[JobInfo]:
        if self._session.action == "enqueue":
            return self._to_enqueue(queue)
        return self._to_allocate(queue) if self._one_by_one else queue.waiting.values()

    def _to_enqueue(self, queue: QueueInfo) -> Iterable[JobInfo]:
        """enqueue sorts the queues once, so one Pending job is enough to keep a queue among them."""
        jobs = dict.fromkeys(self._backlog.jobs(queue))
        if any(job.phase == PENDING for job in jobs):
            return jobs
        groups = (group for group in self._backlog.groups(queue) if not group.admitted)
        pending = next((job for group in groups for job in group.jobs if job.phase == PENDING), None)
        return jobs if pending is None else {**jobs, pending: None}

    def _to_allocate(self, queue: QueueInfo) -> Iterable[JobInfo]:
        """The changed jobs and the first unchanged one. ``next_job`` hands out the others."""
        session = self._session
        jobs = list(self._backlog.changed(queue))
        self._hopeful_jobs += jobs
        unchanged: list[list[JobInfo]] = []
        for group in self._backlog.groups(queue):
            members = list(group.order.unchanged(session)) if group.admitted and group.shapes else []
            if members:
                unchanged.append(members)
                self._unvisited[group] = len(members)
                self._hopeful_groups.append((queue, group))
        if unchanged:
            # The smallest uid decides when the queue enters the heap, so allocate must see that job from the start.
            first_by_uid = min([min(members, key=_uid) for members in unchanged], key=_uid)
            others = (job for job in merge(*unchanged, key=session.job_key) if job is not first_by_uid)
            jobs.append(first_by_uid)
            self._handed_out.add(first_by_uid)
            if (first := self._take(others)) is not None:
                jobs.append(first)
        return jobs

    def next_job(self, job: JobInfo) -> JobInfo | None:
        """The next job to hand to the action, if any.

        Each visit moves its queue in the heap, so allocate gets every job until none of the remaining ones can succeed.
        """
        if self._session.action == "enqueue":
            return self._backlog.next_job(job)
        if not self._one_by_one:
            return None
        if job in self._session.changed:  # it may be visited again for the rest of its tasks
            self._hopeful_jobs.append(job)
        if job in self._handed_out:
            self._handed_out.remove(job)
            self._unvisited[self._backlog.group_of(job)] -= 1
        rest = self._behind.pop(job, None)
        return self._take(rest) if rest is not None and self._anybody_hopeful() else None

    def _take(self, jobs: Iterator[JobInfo]) -> JobInfo | None:
        job = next(jobs, None)
        if job is not None:
            self._behind[job] = jobs
            self._handed_out.add(job)
        return job

    def _anybody_hopeful(self) -> bool:
        while self._hopeful_groups:
            queue, group = self._hopeful_groups[-1]
            if self._unvisited[group] and not self._backlog.blocked(queue, group):
                return True
            self._hopeful_groups.pop()
        while self._hopeful_jobs:
            if self._has_slots(self._hopeful_jobs[-1]):
                return True
            self._hopeful_jobs.pop()
        return False

    def _has_slots(self, job: JobInfo) -> bool:
        shapes = Counter([task.needs for task in placeable(job)]) if job.phase != PENDING else {}
        room = [min(count, self._amounts.free_slots(self._session, needs)) for needs, count in shapes.items()]
        return sum(room) >= self._backlog.needed_by(job)
