"""The base class of the *books*. A book keeps one policy's shares up to date with the engine's accounts."""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache

from gangsched_framework.accounting.accounts import Accounts
from gangsched_framework.accounting.guarantees import beyond_guarantee
from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.amount_text import natural_number
from gangsched_framework.objects import EntityKey
from gangsched_framework.volcano.reasons import natural
from gangsched_plugins.fairshare.amounts import Amounts


@lru_cache(maxsize=4096)  # the queue asks about every waiting job after each release, and drops the text
def readable(name: str, amount: float) -> str:
    """An amount in Volcano's units as text."""
    return natural_number(name, natural(name, amount))


class Book:
    """Converts the accounts' vectors to ``Amounts``. A subclass listens to the accounts and caches what it derives."""

    def __init__(self, accounts: Accounts) -> None:
        self.accounts = accounts

    # --- between vectors and amounts --------------------------------------------------------------------------------

    def amounts(self, vector: Sequence[float]) -> Amounts:
        """A vector as amounts by name."""
        return Amounts.named(dict(zip(self.accounts.names, vector, strict=False)))

    def total(self) -> Amounts:
        """The total of all nodes.

        A resource with a total of 0 is left out, because some rules test for its presence.
        """
        return Amounts.named({name: a for name, a in zip(self.accounts.names, self.accounts.total, strict=False) if a})

    def padded(self, vector: Vector) -> list[float]:
        """A vector with an amount for every resource."""
        return [*vector, *[0] * (len(self.accounts.names) - len(vector))]

    def beyond_guarantees(self, tenant: str) -> dict[str, list[float]]:
        """What the tenant holds beyond its guarantee, under its own name; nothing if it has no guarantee."""
        account = self.accounts.tenants.get(tenant)
        if account is None or account.queue is None or not account.queue.guarantee:
            return {}
        return {tenant: beyond_guarantee(account.queue, account.allocated, self.accounts.names)}

    def jobs_holding(self) -> dict[EntityKey, None]:
        """Jobs with anything allocated."""
        return {key: None for key, job in self.accounts.jobs.items() if any(job.allocated)}
