"""What each queue has held so far, summed over time. DecayedUsage and users' queue sorts read this sum."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import timedelta
from itertools import zip_longest
from math import exp, expm1, log
from typing import Any, Protocol

from gangsched_framework.accounting.account import JobAccount, TenantAccount, stored_per_unit
from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.clock import Clock
from gangsched_framework.durations import FOREVER, SECOND, parse_duration
from gangsched_framework.errors import ConfigurationError, GangschedError, is_timedelta, whole

Records = dict[str, tuple[int, tuple[float, ...], Vector]]
"""For each queue: when its allocation last changed, its ``sums`` until then, and its allocation since."""


class _Accounts(Protocol):
    """What a sum needs of ``Accounts``, which keeps it."""

    names: list[str]
    on_allocated: list[Callable[[JobAccount, bool], None]]

    @property
    def tenants(self) -> Mapping[str, TenantAccount]: ...
    def as_vector(self, amounts: dict[str, int]) -> Vector: ...


class PastUse:
    """What each queue's placed pods have requested, summed over time. ``Handle.past_use`` returns one.

    With a half-life, the weight of a past moment halves each time that it passes.
    """

    def __init__(self, accounts: _Accounts, clock: Clock, half_life: int | None) -> None:
        self._accounts, self._clock, self._half_life = accounts, clock, half_life
        self._decay = None if half_life is None else -log(2) / half_life
        self.records: Records = {}
        accounts.on_allocated.append(self._allocated)

    def seconds(self, tenant: TenantAccount | str, resource: str) -> float:
        """Return the use of a resource by a queue, or by the queue of this name, such as its GPU seconds.

        The unit is that of ``tenant.holds(resource)``, times seconds.
        """
        sums = self.sums(tenant if isinstance(tenant, str) else tenant.name)
        amount = dict(zip(self._accounts.names, sums, strict=False)).get(resource, 0)
        unit = stored_per_unit(resource) * SECOND
        return amount / unit if self._decay is None else without_noise(amount / -self._decay / unit)

    def sums(self, tenant: str) -> tuple[float, ...]:
        """Return the queue's use of each resource, in the order of ``Accounts.names``.

        With a half-life, that is the weighted mean of its allocation. Without one, it is the exact sum over all
        nanoseconds.
        """
        since, sums, held = self.records.get(tenant, (0, (), ()))
        elapsed = self._clock.time - since
        if self._decay is None:
            return tuple([old + amount * elapsed for old, amount in zip_longest(sums, held, fillvalue=0)])
        kept, added = exp(self._decay * elapsed), -expm1(self._decay * elapsed)
        return tuple([old * kept + amount * added for old, amount in zip_longest(sums, held, fillvalue=0)])

    def take_over(self, saved: Mapping[int | None, Records], resources: Sequence[str]) -> None:
        """Go on from the saved records of the nearest half-life. ``resources`` gives the order of their amounts."""
        half_life = min(saved, key=lambda each: abs((each or FOREVER) - (self._half_life or FOREVER)))
        scale: float = 1
        if half_life is None and self._decay is not None:  # from a sum to a mean
            scale = -self._decay
        elif half_life is not None and self._decay is None:
            scale = half_life / log(2)

        def reordered(amounts: Sequence[Any]) -> Vector:
            return self._accounts.as_vector(dict(zip(resources, amounts, strict=False)))

        self.records = {
            name: (since, reordered([each * scale for each in sums]), reordered(held))
            for name, (since, sums, held) in saved[half_life].items()
        }

    def _allocated(self, job: JobAccount, grew: bool) -> None:
        name = job.tenant.name
        tenant = self._accounts.tenants.get(name)  # this read brings the totals up to date
        self.records[name] = self._clock.time, self.sums(name), () if tenant is None else tenant.allocated


def without_noise(use: float) -> float:
    """Round to ten digits, because equal use must tie, in whatever steps it was summed."""
    return float(f"{use:.9e}")


def half_life_in_nanoseconds(given: str | timedelta | None) -> int | None:
    """Read the argument of ``Handle.past_use``. Raises ConfigurationError."""
    if given is None:
        return None
    nanoseconds = 0
    with suppress(ValueError, GangschedError):
        if is_timedelta(given):
            nanoseconds = whole("half_life", given, "nanoseconds")
        elif isinstance(given, str):
            nanoseconds = parse_duration(given)
    if not nanoseconds:
        raise ConfigurationError(
            f'past_use: found the half-life {given!r}, but expected a time above 0, such as "24h" or a timedelta'
        )
    return nanoseconds
