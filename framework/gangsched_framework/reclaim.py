"""The contracts between the plugin Reclaim, the fair queue sorts and the scheduling queue.

To *reclaim* is to evict pods of a queue that is above its share, for a job of a queue that stays within its own.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Protocol, runtime_checkable

from attrs import frozen

from gangsched_framework.accounting.account import TenantAccount
from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.backfill import JobShape
from gangsched_framework.interface import Plugin
from gangsched_framework.objects import Pod, Queue


@frozen(eq=False)
class Entitlement:
    """What a queue holds, and the amounts at which its share is 1. Both are in the order of ``Accounts.names``."""

    queue: Queue
    held: Sequence[float]
    amounts: Sequence[float]


@runtime_checkable
class EntitlingSortPlugin(Plugin, Protocol):
    """An order of tenants that says what each is entitled to, so that Reclaim can tell who is above its share."""

    @property
    def has_deserved_amounts(self) -> bool:
        """True if a queue deserves its entitlement, as under Proportion. False if shares only compare, as in DRF."""
        ...

    def entitlements(self, tenant: TenantAccount) -> Sequence[Entitlement]:
        """Return the tenant's entitlement, then that of each parent queue. It is empty if the tenant has no Queue."""
        ...


@runtime_checkable
class ReclaimPlugin(Plugin, Protocol):
    """A post-filter that evicts by shares and ignores priorities.

    Such a plugin changes five rules around it. Each would otherwise undo its evictions, or never call it.

    - A nomination holds against pods of every priority, and counts towards its queue's limit.
    - A terminating pod does not count towards its group's minimum.
    - Preemption by priority stays within a queue.
    - A rejected job that has a claim is tried again when the shares move.
    - A nominated job is tried as soon as its victims have gone, whatever its backoff.
    """

    def use_sort(self, plugins: Sequence[Plugin]) -> None:
        """Take the profile's queueSort plugins. Raises ConfigurationError if they define no shares to reclaim."""
        ...

    def take_move(self) -> bool:
        """Return whether a job may have gained a victim, or a nominated job its room, since the last call."""
        ...

    def nominated_with_room(self) -> Sequence[Pod]:
        """Return the nominated pods on whose nodes no pod is terminating."""
        ...

    def has_claim(self, tenant: str, least: Vector) -> bool:
        """Whether the tenant stays within its share if it gets ``least`` more, and another queue is above its own."""
        ...

    def may_find_room(self, shape: JobShape, tenant: str, least: Vector) -> bool:
        """False only if no victims can make room for a job of this shape that requests at least ``least``."""
        ...
