"""Resource amounts as fair sharing counts them.

Memory is in bytes, ``pods`` in whole units, and every other resource in thousandths. All amounts are doubles, though
whole numbers may be ints. A missing map of scalars compares equal to an empty one, but some of Volcano's rules treat
the two differently.
"""

from __future__ import annotations

import sys
from collections.abc import Mapping
from typing import Literal

from attrs import field, frozen

from gangsched_framework.accounting.vectors import stored_amounts, written_amounts
from gangsched_framework.resources import CPU, MEMORY, PODS, Resources

EPSILON = 0.1
"""The least amount that counts, in any stored unit."""
UNLIMITED = sys.float_info.max

Missing = Literal["zero", "infinity"]
"""How a comparison treats a scalar that one side lacks."""


@frozen(unsafe_hash=False)
class Amounts:
    """An amount of each resource. ``scalars`` is None if there is no map of scalars at all."""

    cpu: float = 0
    memory: float = 0
    scalars: Mapping[str, float] | None = field(default=None, eq=lambda scalars: scalars or {})

    @classmethod
    def of(cls, resources: Resources, pods: int = 0) -> Amounts:
        """Convert integer resources to this module's units, and add ``pods`` to the resource of that name."""
        return cls.named(stored_amounts(resources, pods))

    @classmethod
    def named(cls, amounts: Mapping[str, float]) -> Amounts:
        """Amounts by name, in the units of this module."""
        scalars = {name: amount for name, amount in amounts.items() if name not in (CPU, MEMORY)}
        return cls(amounts.get(CPU, 0), amounts.get(MEMORY, 0), scalars or None)

    @classmethod
    def written(cls, nano_units: Mapping[str, int] | None) -> Amounts | None:
        """Convert an API object's resource list, given in nano-units by name. None stays None."""
        return None if nano_units is None else cls.named(written_amounts(nano_units))

    def get(self, name: str) -> float:
        """The amount of resource ``name``, 0 when it is missing."""
        if name == CPU:
            return self.cpu
        if name == MEMORY:
            return self.memory
        return self.scalars.get(name, 0) if self.scalars else 0

    @property
    def others(self) -> Mapping[str, float]:
        """The scalars, empty when there is no map."""
        return self.scalars or {}

    def names(self) -> tuple[str, ...]:
        """Resources of at least ε: cpu, memory, then scalars by name."""
        fixed = [(CPU, self.cpu), (MEMORY, self.memory), *sorted(self.others.items())]
        return tuple(name for name, amount in fixed if amount >= EPSILON)

    @property
    def is_empty(self) -> bool:
        """Whether every amount is below ε, ignoring ``pods``."""
        return (
            self.cpu < EPSILON
            and self.memory < EPSILON
            and all(amount < EPSILON for name, amount in self.others.items() if name != PODS)
        )

    # --- arithmetic -------------------------------------------------------------------------------------------------

    def plus(self, other: Amounts) -> Amounts:
        """The sum of every resource."""
        scalars = dict(self.others)
        for name, amount in other.others.items():
            scalars[name] = scalars.get(name, 0) + amount
        named = self.scalars is not None or bool(other.scalars)
        return Amounts(self.cpu + other.cpu, self.memory + other.memory, scalars if named else None)

    def minus(self, other: Amounts) -> Amounts:
        """The difference, which may be negative. If ``self.scalars`` is None, the scalars of ``other`` are ignored."""
        scalars = self.scalars
        if scalars is not None and other.scalars:
            scalars = dict(scalars)
            for name, amount in other.scalars.items():
                scalars[name] = scalars.get(name, 0) - amount
        return Amounts(self.cpu - other.cpu, self.memory - other.memory, scalars)

    def times(self, factor: float) -> Amounts:
        """Every resource scaled."""
        scalars = self.scalars and {name: amount * factor for name, amount in self.scalars.items()}
        return Amounts(self.cpu * factor, self.memory * factor, scalars)

    def capped_by(self, limit: Amounts, missing: Missing) -> Amounts:
        """The minimum of every resource.

        If ``limit`` lacks cpu or memory, that limit is 0. If it lacks a scalar, ``missing`` says whether that means 0
        or unlimited.
        """
        scalars = self.scalars
        if scalars:
            limits = limit.others
            absent = 0 if missing == "zero" else UNLIMITED
            scalars = {name: min(amount, limits.get(name, absent)) for name, amount in scalars.items()}
        return Amounts(min(self.cpu, limit.cpu), min(self.memory, limit.memory), scalars)

    def raised_to(self, floor: Amounts) -> Amounts:
        """The maximum of every resource; negative scalars are dropped."""
        cpu, memory = max(self.cpu, floor.cpu), max(self.memory, floor.memory)
        if self.scalars is None and floor.scalars is None:
            return Amounts(cpu, memory)
        highest = dict(self.others)
        for name, amount in floor.others.items():
            highest[name] = max(amount, highest.get(name, amount))
        return Amounts(cpu, memory, {name: amount for name, amount in highest.items() if amount >= 0})


NO_AMOUNTS = Amounts()


def capability_of(written: Amounts) -> Amounts:
    """A written capability as a limit: cpu and memory are unlimited if they are absent, 0 or negative."""
    cpu = written.cpu if written.cpu > 0 else UNLIMITED
    return Amounts(cpu, written.memory if written.memory > 0 else UNLIMITED, written.scalars)
