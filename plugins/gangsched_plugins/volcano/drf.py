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


class Drf(InTreePlugin):
    name = "drf"

    def on_session_open(self, session: Session) -> None:
        self._session = session
        self._tree: HdrfTree | None = None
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
        """The hierarchy of all jobs, built on first use in a session."""
        if self._tree is None:
            self._tree = HdrfTree(self._session.resources, list(self._session.total))
            self._requests: dict[JobInfo, Vector] = {}
            nothing = (0,) * len(self._session.resources)
            for _, job in sorted(self._session.jobs.items()):
                self._requests[job] = reduce(plus, (task.request for task in job.tasks), nothing)
                self._set_job(self._tree, job)
        return self._tree

    def _set_job(self, tree: HdrfTree, job: JobInfo) -> None:
        tree.set_job(tree.place(*_levels(job.queue)), job.key, list(self._requests[job]), list(job.allocated))

    def _moved(self, task: TaskInfo) -> None:
        if self._tree is not None:
            self._set_job(self._tree, task.job)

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
