"""Tracks what each queue holds and requests, and implements ``drf``, which orders the queues by that."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from functools import cache
from operator import add, sub

from gangsched.replay.job_level.backlog import Backlog
from gangsched.replay.job_level.cluster import Cluster
from gangsched.replay.job_level.jobs import Job
from gangsched.replay.job_level.scheduler import JobScheduler
from gangsched.replay.job_level.shapes import Shape
from gangsched.replay.playing.share_log import Setting, ShareLog
from gangsched_framework.accounting.account import TenantAccount
from gangsched_framework.accounting.accounts import Accounts
from gangsched_framework.accounting.vectors import Vector, stored_amounts
from gangsched_framework.durations import FOREVER
from gangsched_framework.fair_order import Key
from gangsched_framework.gpus import GPU
from gangsched_framework.objects import Queue
from gangsched_framework.resources import PODS

FEW_QUEUES = 32
"""With at most this many queues, searching each queue's backlog is faster than keeping a shared backlog too."""


class Queues:
    """Keeps the accounts of the queues and logs them. ``accounts`` are those of an engine with the nodes and Queues."""

    def __init__(self, accounts: Accounts, jobs: Sequence[Job]) -> None:
        self.log = ShareLog()
        self._resources = tuple(dict.fromkeys((*accounts.names, GPU, PODS)))
        nothing = (0,) * len(self._resources)
        queues = {name: Queue(name) for name in dict.fromkeys([job.queue for job in jobs])}
        queues |= {name: tenant.queue for name, tenant in accounts.tenants.items() if tenant.queue is not None}
        self.tenants = {name: TenantAccount(name, queue, 0, nothing, nothing) for name, queue in queues.items()}
        total, weights = accounts.total + nothing[len(accounts.total) :], {name: queues[name].weight for name in queues}
        self._setting: Setting | None = Setting(self._resources, total, weights)
        self._changed: dict[TenantAccount, None] = {}
        self._vector = cache(self._vector_of)

    def arrive(self, job: Job) -> None:
        tenant = self.tenants[job.queue]
        tenant.request = (*map(add, tenant.request, self._vector(job.shape)),)
        self._changed[tenant] = None

    def start(self, job: Job, now: int) -> None:
        tenant = self.tenants[job.queue]
        tenant.allocated = (*map(add, tenant.allocated, self._vector(job.shape)),)
        self._changed[tenant] = None
        self.log.waited(job.queue, now - job.created)

    def finish(self, job: Job) -> None:
        tenant, vector = self.tenants[job.queue], self._vector(job.shape)
        tenant.request, tenant.allocated = (*map(sub, tenant.request, vector),), (*map(sub, tenant.allocated, vector),)
        self._changed[tenant] = None

    def end_instant(self, now: int) -> None:
        self.log.instant(now, self._setting)
        for tenant in self._changed:
            self.log.change(tenant.name, tenant.allocated + tenant.request)
        self._setting, self._changed = None, {}

    def _vector_of(self, shape: Shape) -> Vector:
        amounts = stored_amounts(shape.requests)
        return tuple(amounts.get(name, 0) for name in self._resources)


class FairScheduler(JobScheduler):
    """Tries a job of the queue with the smallest ``key_of``. Between equal keys, the order of the jobs decides."""

    def __init__(
        self,
        cluster: Cluster,
        ranked: Sequence[Job],
        on_attempt: Callable[[Job, int], None],
        key_of: Callable[[str], Key],
    ) -> None:
        super().__init__(cluster, ranked, on_attempt)
        self._key_of = key_of
        self._keys: dict[str, Key] = {}
        self._arrived: dict[str, deque[Job]] = {}
        self._backlogs: dict[str, Backlog] = defaultdict(lambda: Backlog(backfills=False))
        self._waiting: dict[str, None] = {}
        self._open: dict[str, None] = {}
        """The queues that may have a job to try."""
        self._of_all = Backlog(backfills=True) if len({job.queue for job in ranked}) > FEW_QUEUES else None

    def arrive(self, job: Job) -> None:
        self._arrived.setdefault(job.queue, deque()).append(job)
        self._open[job.queue] = None

    def finish(self, job: Job) -> None:
        super().finish(job)
        self._keys.pop(job.queue, None)

    def release(self) -> None:
        super().release()
        self._open |= self._waiting

    def run(self) -> None:
        while self._open and (job := self._next()):
            if job.attempts:
                self._backlogs[job.queue].remove(job)
                if not self._backlogs[job.queue]:
                    del self._waiting[job.queue]
                if self._of_all is not None:
                    self._of_all.remove(job)
            else:
                self._arrived[job.queue].popleft()
                if not self._arrived[job.queue]:
                    del self._arrived[job.queue]
            self._attempt(job)
            if job.placed is not None:
                self._keys.pop(job.queue, None)

    def _next(self) -> Job | None:
        if self._of_all is not None:
            if (first := self._of_all.first(FOREVER, self._limit_by_space)) is None:
                self._open = dict.fromkeys(self._arrived)
            elif not any(self._key_of(first.queue)):  # its queue has share 0, and no untried job is older
                return first
        keys, queues = self._keys, list(self._open)
        best: Job | None = None
        if len(queues) > 1:
            for name in self._open.keys() - keys.keys():
                keys[name] = self._key_of(name)
            queues.sort(key=keys.__getitem__)
        for name in queues:
            if best is not None and keys[name] > keys[best.queue]:
                break
            before, arrived = FOREVER if best is None else best.rank, self._arrived.get(name)
            job = self._backlogs[name].first(before, self._limit_by_space) or (arrived[0] if arrived else None)
            if job is not None and job.rank < before:
                best = job
            elif best is None:
                del self._open[name]
        return best

    def _wait(self, job: Job) -> None:
        self._backlogs[job.queue].add(job)
        self._waiting[job.queue] = None
        if self._of_all is not None:
            self._of_all.add(job)
