"""proportion: queues deserve parts of the cluster by weight, and may not allocate more."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import lru_cache

from gangsched_framework.accounting.vectors import Vector, plus
from gangsched_framework.volcano import PERMIT, JobInfo, QueueInfo, Refusal, Session, TaskInfo, Vote
from gangsched_plugins.fairshare.amounts import NO_AMOUNTS, Amounts
from gangsched_plugins.fairshare.deserved import Claim
from gangsched_plugins.fairshare.deserved_columns import DeservedTable
from gangsched_plugins.fairshare.entitlement import is_overused, share_of_deserved
from gangsched_plugins.fairshare.victims import Candidate, proportion_victims
from gangsched_plugins.volcano.base import InTreePlugin, amounts_of, vector_of
from gangsched_plugins.volcano.limits import (
    Ceiling,
    QueueAttributes,
    flat_entitlements,
    not_open,
    promised,
    reservation,
)


class Proportion(InTreePlugin):
    """Keeps the water-filling table between sessions, and divides only when a deserved amount is read."""

    name = "proportion"
    refusal_category = "share"
    _queues: Mapping[str, QueueInfo] | None = None
    _total: Vector = ()

    def on_session_open(self, session: Session) -> None:
        self._session = session
        if session.queues is not self._queues or session.total != self._total:
            self._rebuild(session)
        self._divided = False
        self._inqueue: dict[QueueInfo, Vector] = {}
        session.add_queue_order(lambda queue: (-queue.queue.priority, self._share(queue)))
        session.add_overused(self._overused)
        session.add_allocatable(self._allocatable)
        session.add_preemptive(self._allocatable)
        session.add_reclaimable(self._reclaimable)
        session.add_job_enqueueable(self._enqueueable)
        session.add_job_enqueued(self._enqueued)

    def on_session_close(self, session: Session) -> None:
        for victim, by in session.evictions if "gangreclaim" in session.config.actions else ():
            queue = victim.job.queue
            held, deserved = plus(queue.allocated, victim.request), self._deserved(queue).allowed
            if queue is not by.job.queue and not _surplus(session.resources, held, deserved, (victim.request,)):
                text = f"gangreclaim takes queue {queue.name} below its deserved share, as it does not ask proportion"
                fix = "enable the capacity plugin in the same tier as the gang plugin"
                session.warn(by.job, "below deserved", f"{text}; {fix}")

    def attributes(self, queue: QueueInfo) -> QueueAttributes:
        deserved = amounts_of(self._session.resources, self._deserved(queue).allowed)
        sums = queue.allocated, queue.request, self._inqueue.get(queue, queue.inqueue), queue.elastic
        return QueueAttributes(self._entitlements[queue.name], deserved, *sums, self._share(queue))

    def holds_back(self, queue: str, request: Amounts) -> bool:
        """Whether the queue's limits refuse this further request, as the last session has left them."""
        if (info := self._session.queues.get(queue)) is None or not_open(info):
            return True
        return bool(self._deserved(info).refusal(info.allocated, vector_of(self._session.resources, request)))

    def _rebuild(self, session: Session) -> None:
        self._queues, self._total = session.queues, session.total
        self._entitlements = flat_entitlements(session)
        claims = [
            Claim(name, session.queues[name].queue.weight, NO_AMOUNTS, own.real_capability, own.guarantee)
            for name, own in self._entitlements.items()
        ]
        self._table = DeservedTable(session.resources, amounts_of(session.resources, session.total), claims)
        self._requests: dict[str, Vector | None] = dict.fromkeys(session.queues, ())
        self._ceilings: dict[QueueInfo, Ceiling] = {}

    def _deserved(self, queue: QueueInfo) -> Ceiling:
        if not self._divided:
            self._update_requests()
        ceiling = self._ceilings.get(queue)
        if ceiling is None:
            allowed = tuple(self._table.deserved()[self._table.rows[queue.name]].tolist())
            written = self._entitlements[queue.name].ceiling.capability
            ceiling = self._ceilings[queue] = Ceiling("deserved", queue.name, self._session.resources, allowed, written)
        return ceiling

    def _update_requests(self) -> None:
        self._divided = True
        for name, queue in self._session.queues.items():
            request = queue.request if queue.jobs else None  # a queue without jobs takes no part
            if request != self._requests[name]:
                self._requests[name] = request
                self._ceilings.clear()
                self._table.set_request(name, request)

    def _share(self, queue: QueueInfo) -> float:
        return _share(self._session.resources, queue.allocated, self._deserved(queue).allowed)

    def _overused(self, queue: QueueInfo) -> Refusal | None:
        if _overused(self._session.resources, queue.allocated, self._deserved(queue).allowed):
            return Refusal("Overused", f"queue {queue.name} holds all that it deserves")
        return None

    def _allocatable(self, queue: QueueInfo, task: TaskInfo) -> Refusal | None:
        return not_open(queue) or self._deserved(queue).refusal(queue.allocated, task.request)

    def _reclaimable(self, reclaimer: TaskInfo, candidates: Sequence[TaskInfo]) -> list[TaskInfo]:
        by_queue: dict[QueueInfo, list[TaskInfo]] = {}
        for task in candidates:
            by_queue.setdefault(task.job.queue, []).append(task)
        victims: list[TaskInfo] = []
        for queue, tasks in by_queue.items():
            requests = tuple([task.request for task in tasks])
            victims += tasks[
                : _surplus(self._session.resources, queue.allocated, self._deserved(queue).allowed, requests)
            ]
        return victims if len(by_queue) == 1 else [task for task in candidates if task in victims]

    def _enqueueable(self, job: JobInfo) -> Vote:
        queue = job.queue
        used = promised(queue.allocated, self._inqueue.get(queue, queue.inqueue), queue.elastic)
        return (
            not_open(queue) or self._entitlements[queue.name].ceiling.refusal(used, job.min_resources or ()) or PERMIT
        )

    def _enqueued(self, job: JobInfo) -> None:
        if job.min_resources is not None:
            self._inqueue[job.queue] = plus(self._inqueue.get(job.queue, job.queue.inqueue), reservation(job))


@lru_cache(1 << 12)
def _share(names: tuple[str, ...], allocated: Vector, deserved: tuple[float, ...]) -> float:
    return share_of_deserved(amounts_of(names, allocated), amounts_of(names, deserved))


@lru_cache(1 << 12)
def _overused(names: tuple[str, ...], allocated: Vector, deserved: tuple[float, ...]) -> bool:
    return is_overused(amounts_of(names, allocated), amounts_of(names, deserved))


@lru_cache(1 << 12)
def _surplus(
    names: tuple[str, ...], allocated: Vector, deserved: tuple[float, ...], requests: tuple[Vector, ...]
) -> int:
    """How many of a queue's candidates, from the first on, must go before it holds no more than it deserves."""
    candidates = [Candidate("", "", amounts_of(names, request)) for request in requests]
    return len(proportion_victims(candidates, {"": amounts_of(names, allocated)}, {"": amounts_of(names, deserved)}))
