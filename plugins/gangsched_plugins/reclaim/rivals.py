"""What a job that reclaims must leave to the other waiting jobs of its queue."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from gangsched_framework.accounting.account import JobAccount
from gangsched_framework.accounting.vectors import Vector, above, plus, share_of, total_of
from gangsched_framework.backfill import missing_pods
from gangsched_framework.handle import Handle
from gangsched_framework.resources import PODS
from gangsched_plugins.reclaim.rule import amount_at


class _Rival(NamedTuple):
    """A job's dominant share, the request of its waiting pods, and the fraction of those that its minimum needs."""

    share: float
    waiting: Vector
    least: float


class Rivals:
    """The other waiting jobs of a job's queue. ``nominated`` has what each job's nominated pods request.

    They divide the queue's share evenly with the job, but each gets at least its minimum and at most its request. One
    that holds less than the job does not count. The queue has tried it first, so it cannot use its part now.
    """

    def __init__(self, handle: Handle, job: JobAccount, nominated: Mapping[JobAccount, Vector]) -> None:
        self._handle = handle
        self._job = job
        own_share = share_of(job.allocated, handle.accounts.total)
        others = (each for each in handle.accounts.jobs.values() if each.tenant is job.tenant and each is not job)
        rivals = (self._rival(each, nominated.get(each, ())) for each in others if each.request != each.allocated)
        self._rivals = [rival for rival in rivals if rival.share >= own_share]

    def keep_if(self, may_get: Callable[[Vector], bool]) -> None:
        """Leave out the rivals that could not get their minimum even if they were alone."""
        self._rivals = [
            each for each in self._rivals if not each.least or may_get(_fraction_of(each.waiting, each.least))
        ]

    def with_theirs(self, request: Vector) -> Vector:
        """Return the job's request, plus what its rivals need of the same resources in order to be as large."""
        total = self._handle.accounts.total
        level = share_of(plus(self._job.allocated, request), total)
        parts = []
        for share, waiting, least in self._rivals:
            if size := share_of(waiting, total):
                parts.append(_fraction_of(waiting, min(1, max(least, (level - share) / size))))
        theirs = total_of(parts)
        return tuple(own and own + int(amount_at(theirs, at)) for at, own in enumerate(request))

    def _rival(self, job: JobAccount, nominated: Vector) -> _Rival:
        accounts, forest = self._handle.accounts, self._handle.forest
        held = plus(job.allocated, nominated)
        waiting = above(job.request, held)
        missing = 1 if forest.group(job.key) is None else missing_pods(forest.tree(job.key), forest)
        waiting_pods = amount_at(waiting, accounts.names.index(PODS))
        least = 0 if nominated else min(1, missing / max(1, waiting_pods))
        return _Rival(share_of(held, accounts.total), waiting, least)


def _fraction_of(request: Vector, fraction: float) -> Vector:
    return tuple(round(amount * fraction) for amount in request)
