"""Ranks victims by the harm that their eviction does."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple

from attrs import frozen

from gangsched_framework.accounting.vectors import share_of, total_of
from gangsched_framework.handle import Handle
from gangsched_framework.preemption.units import started
from gangsched_plugins.reclaim.victims import NO_VICTIMS, Candidates, Running, Victims

_OUTSIZED = 8
"""A victim that is more than this many times the size of the job goes last, whatever its priority."""


def is_outsized(victim_size: float, job_size: float) -> bool:
    """Return whether a victim is far larger than the job. Both sizes are dominant shares of the cluster."""
    return victim_size > _OUTSIZED * job_size


class Cost(NamedTuple):
    """The cost of more victims. Of two with equal ``severity``, one that frees enough goes before one that does not."""

    severity: tuple[float, ...]
    amount: tuple[float, ...]


NO_COST = Cost((), ())
CostOf = Callable[[Victims, Victims], Cost]
"""Returns the cost of going from some victims to more."""


@frozen(eq=False)
class Harm:
    """Weighs victims for one job. ``job_size`` is the dominant share of the cluster that the job reclaims for.

    ``shares`` has each tenant's share. Lost work counts only with ``counts_lost_work``.
    """

    handle: Handle
    candidates: Candidates
    shares: Mapping[str, float]
    job_size: float
    counts_lost_work: bool = False

    def least(self, before: Victims, after: Victims) -> Cost:
        """Prefer no broken job, no outsized victim, stalled pods, and a low priority, in this order.

        Then come little lost work, the queue that is furthest above its share, and small pods.
        """
        new = after.pods[len(before.pods) :]
        if not new:
            return NO_COST
        size = share_of(total_of(each.request for each in new), self.handle.accounts.total)
        outsized = size if is_outsized(size, self.job_size) else 0
        working = list(filter(self.candidates.is_working, new))
        priority = max(each.job.priority for each in new)
        share = min(self.shares[each.job.tenant.name] for each in new)
        severity = after.broken > before.broken, outsized, bool(working), priority
        return Cost(severity, (self._lost_work(working), -share, size))

    def largest_first(self, before: Victims, after: Victims) -> Cost:
        """Prefer large victims, and then the least harm."""
        severity, amount = self.least(before, after)
        return Cost((-amount[-1], *severity), amount) if amount else NO_COST

    def alone(self, running: Running) -> Cost:
        """Return the least harm of a candidate as the first victim."""
        return self.least(NO_VICTIMS, self.candidates.alone[running])

    def _lost_work(self, pods: Iterable[Running]) -> float:
        if not self.counts_lost_work:
            return 0
        now, cluster = self.handle.clock.time, self.handle.accounts.total
        return sum(share_of(each.request, cluster) * max(0, now - started(each.pod)) for each in pods)
