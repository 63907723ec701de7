"""What a tenant may have at most, and whether it may take more."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched_plugins.fairshare.amounts import NO_AMOUNTS, Amounts, capability_of
from gangsched_plugins.fairshare.comparisons import less_equal
from gangsched_plugins.fairshare.differences import excess, share


def total_of(amounts: Iterable[Amounts]) -> Amounts:
    """The sum of the amounts, such as all tenants' guarantees or all nodes' allocatable resources."""
    total = NO_AMOUNTS
    for each in amounts:
        total = total.plus(each)
    return total


def real_capability(
    total: Amounts, guaranteed: Amounts, guarantee: Amounts, capability: Amounts | None, *, upstream: bool = False
) -> Amounts:
    """The most that a tenant may have: ``total`` less the other tenants' guarantees, capped by its capability.

    ``guaranteed`` is the sum of all guarantees. In ``capability``, cpu or memory of 0 means unlimited. By default, a
    scalar that is wholly guaranteed to others gets the limit 0. With ``upstream`` it is left out, as in Volcano, and so
    has no limit.
    """
    own = excess(total, guaranteed).plus(guarantee)
    if not upstream:
        own = Amounts(own.cpu, own.memory, {**dict.fromkeys((*total.others, *guaranteed.others), 0), **own.others})
    return own if capability is None else own.capped_by(capability_of(capability), "infinity")


def share_of_deserved(allocated: Amounts, deserved: Amounts) -> float:
    """The largest ratio of allocated to deserved over the deserved resources; 0 if nothing is deserved."""
    return max((share(allocated.get(name), deserved.get(name)) for name in deserved.names()), default=0)


def is_overused(allocated: Amounts, deserved: Amounts) -> bool:
    """Whether **every** resource of ``deserved`` is used up, ``pods`` included."""
    return less_equal(deserved, allocated, "zero")
