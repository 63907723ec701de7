"""DecayedUsage: Dominant Resource Fairness between queues over what they have used, with a half-life."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from gangsched_framework.accounting.account import TenantAccount
from gangsched_framework.accounting.past_use import without_noise
from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.fair_order import Key
from gangsched_framework.handle import Handle
from gangsched_framework.saved_state import State
from gangsched_plugins import names

DEFAULT_HALF_LIFE = "168h"  # that of Slurm's PriorityDecayHalfLife


class DecayedUsage:
    """QueueSort of tenants: the smallest dominant share of past usage, divided by the queue's weight, goes first.

    Usage is the mean allocation over time. The weight of a past moment halves with every ``halfLife``.
    """

    name = names.DECAYED_USAGE

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self._clock = handle.clock
        self._accounts = handle.accounts
        self._past = handle.past_use(args.get("halfLife", DEFAULT_HALF_LIFE))
        self._settled_for: tuple[int, Vector] | None = None

    def export_state(self) -> State:
        return {}  # the accounts save the past use

    def restore_state(self, state: State) -> None:
        if "usage" in state:  # from a checkpoint of 0.8.0 or earlier
            self._past.records = state["usage"]

    def tenant_key(self, tenant: TenantAccount) -> Key:
        amounts = zip(self._past.sums(tenant.name), self._accounts.total, strict=False)
        share = max((used / total for used, total in amounts if total > 0), default=0.0)
        return (without_noise(share / tenant.weight),)

    def settle(self) -> None:
        """Mark the tenants as moved if the time or the cluster's size has changed, as every share depends on both."""
        now = self._clock.time, self._accounts.total
        if now != self._settled_for:
            self._settled_for, moved = now, self._accounts.moved
            moved.tenants = dict.fromkeys(self._past.records, False) | moved.tenants
