"""Sums the requests of the jobs that could use their queue's guarantee.

A guarantee of GPUs is of no use without the CPUs that those jobs request beside them. The queue's whole request would
not tell how many that is, since its other jobs may request any number of CPUs.
"""

from __future__ import annotations

from gangsched_framework.accounting.account import JobAccount
from gangsched_framework.accounting.accounts import Accounts
from gangsched_framework.accounting.vectors import Vector, minus, plus, written_amounts
from gangsched_framework.objects import EntityKey

_MOST_UNREAD = 10_000
"""If more jobs change between two reads, the sums start anew. Nobody may ever read them again."""


class GuaranteedWork:
    """For each tenant with a guarantee, the total request of its jobs that ask for a guaranteed resource."""

    def __init__(self, accounts: Accounts) -> None:
        self._accounts = accounts
        self._guaranteed: dict[str, set[str]] | None = None
        """The guaranteed resources of each tenant that has any. None if the sums must start anew."""
        self._sums: dict[str, Vector] = {}
        self._counted: dict[EntityKey, tuple[str, Vector]] = {}
        self._changed: dict[EntityKey, None] = {}
        accounts.on_queue.append(self._forget)

    def note_change(self, job: JobAccount) -> None:
        """Call this when a job gains or loses a pod, or moves to another tenant."""
        if self._guaranteed:
            self._changed[job.key] = None
            if len(self._changed) > _MOST_UNREAD:
                self._forget()

    def by_tenant(self) -> dict[str, Vector]:
        """Return the present sums. The caller must not change them."""
        if self._guaranteed is None:
            self._guaranteed = self._guaranteed_resources()
            self._sums = dict.fromkeys(self._guaranteed, ())
            self._changed = dict.fromkeys(self._accounts.jobs if self._guaranteed else ())
        for key in self._changed:
            self._count_again(key, self._guaranteed)
        self._changed.clear()
        return self._sums

    def _forget(self) -> None:
        self._guaranteed = None
        self._counted.clear()
        self._changed.clear()

    def _guaranteed_resources(self) -> dict[str, set[str]]:
        queues = (tenant.queue for tenant in self._accounts.tenants.values())
        return {
            queue.name: {name for name, amount in written_amounts(queue.guarantee).items() if amount > 0}
            for queue in queues
            if queue is not None and queue.guarantee
        }

    def _count_again(self, key: EntityKey, guaranteed: dict[str, set[str]]) -> None:
        if key in self._counted:
            tenant, request = self._counted.pop(key)
            self._sums[tenant] = minus(self._sums[tenant], request)
        job = self._accounts.jobs.get(key)
        if job is None or job.tenant.name not in guaranteed:
            return
        tenant = job.tenant.name
        requested = (name for name, amount in zip(self._accounts.names, job.request, strict=False) if amount > 0)
        if not guaranteed[tenant].isdisjoint(requested):
            self._counted[key] = tenant, job.request
            self._sums[tenant] = plus(self._sums[tenant], job.request)
