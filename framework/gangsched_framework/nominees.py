"""Sums up the part of a tenant's limit that its nominated pods have reserved."""

from __future__ import annotations

from collections.abc import Container

from attrs import define, field

from gangsched_framework.accounting.account import JobAccount
from gangsched_framework.accounting.accounts import Accounts
from gangsched_framework.accounting.vectors import Vector, plus
from gangsched_framework.handle import Nominations
from gangsched_framework.state.hierarchy import FIRM_PRIORITY


def with_reserved(request: Vector, reserved: Vector) -> Vector:
    """Add what nominated pods have reserved of a limit, but only in the resources that the request names."""
    if not reserved:
        return request
    totals = plus(request, reserved)
    return tuple(total if own else 0 for own, total in zip(request, totals, strict=False))


@define(eq=False)
class Nominees:
    accounts: Accounts
    nominations: Nominations | None
    _nominated: dict[tuple[JobAccount, bool], Vector] = field(init=False, factory=dict)
    _summed_at: tuple[int, int | None] | None = None
    """The versions of the accounts and the nominations for which ``_nominated`` holds."""

    def reserved(self, job: JobAccount) -> Vector:
        """What nominated pods of the tenant's other jobs request. As on a node, lower priorities do not count.

        Their victims have freed that part of the limit. If ``job`` took it, they would have to preempt again. With
        Reclaim, nominations are firm, and count whatever their priority.
        """
        if self.nominations is None or not self.nominations.any():
            return ()
        tenant = job.tenant.name
        return self.reserved_by_tenant(job, (tenant,)).get(tenant, ())

    def reserved_by_tenant(self, job: JobAccount, tenants: Container[str]) -> dict[str, Vector]:
        """Like ``reserved``, for each of these tenants that has such pods."""
        reserved: dict[str, Vector] = {}
        if self.nominations is not None and self.nominations.any():
            for (other, is_firm), request in self._nominated_by_job(self.nominations).items():
                name = other.tenant.name
                if other is not job and name in tenants and (is_firm or other.priority >= job.priority):
                    reserved[name] = plus(reserved.get(name, ()), request)
        return reserved

    def has_nomination(self, job: JobAccount) -> bool:
        if self.nominations is None or not self.nominations.any():
            return False
        nominated = self._nominated_by_job(self.nominations)
        return (job, False) in nominated or (job, True) in nominated

    def _nominated_by_job(self, nominations: Nominations) -> dict[tuple[JobAccount, bool], Vector]:
        """What the nominated pods request, by their job and by whether the nomination is firm."""
        version = getattr(nominations, "version", None)  # the engine counts changes, but the protocol does not ask it
        if version is None or self._summed_at != (self.accounts.version, version):
            sums: dict[tuple[JobAccount, bool], Vector] = {}
            for pod in (pod for node in nominations.nodes() for pod in nominations.nominated_pods(node)):
                if (job := self.accounts.job_of(pod.key)) is not None:
                    key = job, pod.priority == FIRM_PRIORITY
                    sums[key] = plus(sums.get(key, ()), self.accounts.vector(pod))
            self._nominated, self._summed_at = sums, (self.accounts.version, version)
        return self._nominated
