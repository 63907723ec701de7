"""DecayedUsage: Dominant Resource Fairness between queues over what they have used, with a half-life."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import zip_longest
from math import exp, expm1, log
from typing import Any

from gangsched_framework.accounting.account import JobAccount, TenantAccount
from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.durations import parse_duration
from gangsched_framework.fair_order import Key
from gangsched_framework.handle import Handle
from gangsched_framework.saved_state import State
from gangsched_plugins import names

DEFAULT_HALF_LIFE = "168h"  # that of Slurm's PriorityDecayHalfLife

_Record = tuple[int, tuple[float, ...], Vector]
"""When a queue's allocation last changed, its usage until then, and its allocation since."""


class DecayedUsage:
    """QueueSort of tenants: the smallest dominant share of past usage, divided by the queue's weight, goes first.

    Usage is the mean allocation over time. The weight of a past moment halves with every ``halfLife``.
    """

    name = names.DECAYED_USAGE

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self._decay = -log(2) / parse_duration(args.get("halfLife", DEFAULT_HALF_LIFE))
        self._clock = handle.clock
        self._accounts = handle.accounts
        self._records: dict[str, _Record] = {}
        self._settled_for: tuple[int, Vector] | None = None
        self._accounts.on_allocated.append(self._allocated)

    def export_state(self) -> State:
        return {"usage": self._records}

    def restore_state(self, state: State) -> None:
        self._records = state["usage"]

    def _allocated(self, job: JobAccount, grew: bool) -> None:
        name = job.tenant.name
        tenant = self._accounts.tenants.get(name)  # this read brings the sums up to date
        self._records[name] = self._clock.time, self._usage(name), () if tenant is None else tenant.allocated

    def _usage(self, name: str) -> tuple[float, ...]:
        since, usage, held = self._records.get(name, (0, (), ()))
        exponent = self._decay * (self._clock.time - since)
        kept, added = exp(exponent), -expm1(exponent)
        return tuple([old * kept + amount * added for old, amount in zip_longest(usage, held, fillvalue=0)])

    def tenant_key(self, tenant: TenantAccount) -> Key:
        weight = max(1, tenant.queue.weight) if tenant.queue is not None else 1
        amounts = zip(self._usage(tenant.name), self._accounts.total, strict=False)
        share = max((used / total for used, total in amounts if total > 0), default=0.0) / weight
        return (float(f"{share:.9e}"),)  # equal usage must tie, in whatever steps it was summed

    def settle(self) -> None:
        """Mark the tenants as moved if the time or the cluster's size has changed, as every share depends on both."""
        now = self._clock.time, self._accounts.total
        if now != self._settled_for:
            self._settled_for, moved = now, self._accounts.moved
            moved.tenants = dict.fromkeys(self._records, False) | moved.tenants
