"""Hands preempt only those waiting jobs that may succeed when their turn comes.

An eviction can free more than its preemptor takes, so a job that is ruled out now may succeed later in the same action.
Jobs are therefore held back, and their groups are checked again whenever the session has changed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from gangsched.engine.accel.sessions.backlog import Backlog, JobGroup
from gangsched.engine.accel.sessions.preempt_bound import PreemptBound
from gangsched_framework.volcano import JobInfo, QueueInfo, Session
from gangsched_framework.volcano.callbacks import Key


class Preemptors:
    """For one preempt action. It holds back the unchanged jobs that run no task: no eviction changes their order."""

    def __init__(self, session: Session, backlog: Backlog, bound: PreemptBound) -> None:
        self._session = session
        self._backlog = backlog
        self._bound = bound
        self._held: dict[QueueInfo, list[JobGroup]] = {}
        self._listed: list[JobInfo] = []  # the jobs of the queue whose turn it is

    def jobs(self, queue: QueueInfo) -> Iterable[JobInfo]:
        """The jobs that are not held back."""
        listed = dict.fromkeys(self._backlog.changed(queue))
        for group in self._backlog.groups(queue):
            if group.standing is None:  # not admitted
                continue
            if group.standing.runs:
                listed.update(group.jobs)
            else:
                self._held.setdefault(queue, []).append(group)
        return listed

    def queues(self) -> Iterable[QueueInfo]:
        """The queues with held-back jobs. Call ``jobs`` for every queue first."""
        return self._held

    def in_job_order(
        self, queue: QueueInfo, listed: list[JobInfo], wanted: Callable[[JobInfo], bool]
    ) -> Iterator[JobInfo]:
        """See ``Search.preemptors``."""
        session = self._session
        self._listed = listed
        rest = [(session.job_key(job), job) for job in listed]
        rest.sort(reverse=True)
        evictions = len(session.evictions)
        passed: Key = ()  # the held-back jobs up to this key have had their turn
        while True:
            if evictions != len(session.evictions):  # the shares of the victims' jobs have changed
                evictions = len(session.evictions)
                rest = sorted([(session.job_key(job), job) for _, job in rest], reverse=True)
            held = self._first_held_after(queue, passed)
            if rest and (held is None or rest[-1] < held):
                key, job = rest.pop()
                passed = max(passed, key)
                yield job
            elif held is not None:
                passed, job = held
                if wanted(job):
                    listed.append(job)
                    yield job
            else:
                return

    def _first_held_after(self, queue: QueueInfo, passed: Key) -> tuple[Key, JobInfo] | None:
        hopeful = [group for group in self._held.get(queue, ()) if not self._bound.rules_out(queue, group)]
        firsts = [group.order.first_after(self._session, passed) for group in hopeful]
        return min(filter(None, firsts), default=None)

    def with_idle_room(self, queue: QueueInfo) -> Iterable[JobInfo]:
        """See ``Search.jobs_with_idle_room``."""
        groups = self._held.get(queue, [])
        # A job that evicts its own tasks may leave room for the jobs after it.
        if not any(job.counts.ready for job in self._listed):
            groups = [group for group in groups if self._bound.has_idle_room(queue, group)]
        if not groups:
            return ()
        listed = set(self._listed)
        return [job for group in groups for job in group.order.unchanged(self._session) if job not in listed]
