"""drf: the job with the smallest dominant share is served first; with ``enableHierarchy``, so is the queue."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cmp_to_key, lru_cache, reduce

from gangsched_framework.accounting.vectors import Vector, plus
from gangsched_framework.errors import GangschedError
from gangsched_framework.volcano import JobInfo, QueueInfo, Session, TaskInfo
from gangsched_plugins.fairshare.dominant_share import DominantShare, dominant_share
from gangsched_plugins.fairshare.hdrf import HdrfTree
from gangsched_plugins.fairshare.hdrf_order import compare_paths, parse_hierarchy
from gangsched_plugins.fairshare.victims import Candidate, Reclaim, drf_victims, hdrf_victims
from gangsched_plugins.volcano.base import InTreePlugin, amounts_of

_parse = lru_cache(1 << 12)(parse_hierarchy)


@lru_cache(1 << 12)
def job_share(names: tuple[str, ...], allocated: Vector, total: Vector) -> DominantShare:
    return dominant_share(amounts_of(names, allocated), amounts_of(names, total))


class _Hierarchy:
    """The HDRF tree of a session's jobs. A job that has changed is a new JobInfo in the next session."""

    def __init__(self, session: Session) -> None:
        self.tree = HdrfTree(session.resources, list(session.total))
        self._queues = session.queues
        self._total = session.total
        self._requests: dict[JobInfo, Vector] = {}
        self._moved: dict[JobInfo, None] = {}
        self._weights_differ = False
        for _, job in sorted(session.jobs.items()):
            self._add(job)

    def catch_up(self, session: Session) -> bool:
        """Apply the added, removed and changed jobs. False if the tree has to be built again instead.

        If queues give one level different weights, the first job by name decides, so only a new tree is right.
        """
        if session.queues is not self._queues or session.total != self._total:
            return False
        jobs = session.jobs
        for job in [job for job in self._requests if jobs.get(job.key) is not job]:
            self.tree.remove_job(job.key)
            del self._requests[job]
            self._moved.pop(job, None)
        for job in [job for job in jobs.values() if job not in self._requests]:
            self._add(job)
        return not self._weights_differ

    def note_move(self, job: JobInfo) -> None:
        """Note that a task of the job took or gave up resources.

        A job that is not in the tree needs no note, because ``catch_up`` reads it in full.
        """
        if job in self._requests:
            self._moved[job] = None

    def apply_moves(self) -> None:
        while self._moved:
            self._set_job(self._moved.popitem()[0])

    def _add(self, job: JobInfo) -> None:
        nothing = (0,) * len(self._total)
        self._requests[job] = reduce(plus, (task.request for task in job.tasks), nothing)
        self._set_job(job)
        self._weights_differ = self._weights_differ or not self.tree.has_weights(*_levels(job.queue))

    def _set_job(self, job: JobInfo) -> None:
        level = self.tree.place(*_levels(job.queue))
        self.tree.set_job(level, job.key, list(self._requests[job]), list(job.allocated))


class Drf(InTreePlugin):
    """Keeps the hierarchy between sessions. A session that does not read it does not update it."""

    name = "drf"
    _hierarchy: _Hierarchy | None = None

    def on_session_open(self, session: Session) -> None:
        self._session = session
        self._caught_up = False
        names, total = session.resources, session.total
        session.add_job_order(lambda job: job_share(names, job.allocated, total).share)
        session.add_preemptable(self._preemptable)
        if session.option.hierarchy:
            session.add_queue_order(cmp_to_key(self._compare))
            session.add_reclaimable(self._reclaimable)
            session.add_event_handler(self._moved, self._moved)

    def _preemptable(self, preemptor: TaskInfo, candidates: Sequence[TaskInfo]) -> list[TaskInfo]:
        names = self._session.resources
        victims = drf_victims(
            amounts_of(names, plus(preemptor.job.allocated, preemptor.request)),
            [Candidate(task.pod.key, task.job.key, amounts_of(names, task.request)) for task in candidates],
            {task.job.key: amounts_of(names, task.job.allocated) for task in candidates},
            amounts_of(names, self._session.total),
        )
        return [self._session.tasks[key] for key in victims]

    def tree(self) -> HdrfTree:
        """The hierarchy of all jobs, up to date with the session."""
        hierarchy = self._hierarchy
        if hierarchy is None or not (self._caught_up or hierarchy.catch_up(self._session)):
            hierarchy = self._hierarchy = _Hierarchy(self._session)
        self._caught_up = True
        hierarchy.apply_moves()
        return hierarchy.tree

    def _moved(self, task: TaskInfo) -> None:
        if self._hierarchy is not None:
            self._hierarchy.note_move(task.job)

    def _compare(self, left: QueueInfo, right: QueueInfo) -> int:
        difference = compare_paths(self.tree(), _levels(left)[0], _levels(right)[0])
        return (difference > 0) - (difference < 0)

    def _reclaimable(self, reclaimer: TaskInfo, candidates: Sequence[TaskInfo]) -> list[TaskInfo]:
        victims = hdrf_victims(self.tree(), _claim(reclaimer), [(task.pod.key, _claim(task)) for task in candidates])
        return [self._session.tasks[key] for key in victims]


def _claim(task: TaskInfo) -> Reclaim:
    return Reclaim(task.job.key, _levels(task.job.queue)[0], list(task.request))


def _levels(queue: QueueInfo) -> tuple[tuple[str, ...], tuple[float, ...]]:
    written = queue.queue.annotations
    try:
        return _parse(written.get("volcano.sh/hierarchy", ""), written.get("volcano.sh/hierarchy-weights", ""))
    except ValueError as problem:
        raise GangschedError(f"queue {queue.name}: volcano.sh/hierarchy-weights has {problem}") from None
