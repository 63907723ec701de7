"""Comparisons of amounts, as Volcano makes them.

They differ in how they treat a missing scalar, whether they allow a tolerance ε, and which resources they compare.
Those that take a request compare only the requested resources, and never ``pods``.
"""

from __future__ import annotations

from collections.abc import Iterator

from gangsched_framework.resources import CPU, MEMORY, PODS
from gangsched_plugins.fairshare.amounts import EPSILON, Amounts, Missing


def at_most(a: float, b: float) -> bool:
    """``a ≤ b``, where a difference of less than ε counts as equal."""
    return a < b or abs(a - b) < EPSILON


def less_equal(left: Amounts, right: Amounts, missing: Missing) -> bool:
    """Whether ``left ≤ right`` in every resource, within ε. With ``infinity``, a scalar that ``left`` lacks fails."""
    if missing == "infinity" and any(name not in left.others for name in right.others):
        return False
    return not exceeding(left, right, missing)


def exceeding(left: Amounts, right: Amounts, missing: Missing) -> tuple[str, ...]:
    """The resources in which ``left`` exceeds ``right`` by ε or more. Scalars that ``left`` lacks are ignored."""
    return tuple(name for name, a, b in _common(left, right, missing) if not at_most(a, b))


def less_equal_partly_requested(left: Amounts, right: Amounts, requested: Amounts) -> bool:
    """Whether ``left ≤ right``, within ε, in some requested resource.

    Resources that are 0 on both sides are ignored.
    """
    pairs = ((left.get(name), right.get(name)) for name in _requested(requested))
    return any(at_most(a, b) for a, b in pairs if a >= EPSILON or b >= EPSILON)


def greater_partly_relevant(left: Amounts, right: Amounts, requested: Amounts) -> bool:
    """Whether ``left > right`` in some requested resource that ``right`` has.

    ``right`` has cpu or memory if the amount is at least ε, and a scalar if it lists it.
    """
    spoken_of = {name for name in (CPU, MEMORY) if right.get(name) >= EPSILON} | right.others.keys()
    relevant = (name for name in _requested(requested) if name in spoken_of)
    return any(left.get(name) > right.get(name) for name in relevant)


def _common(left: Amounts, right: Amounts, missing: Missing) -> Iterator[tuple[str, float, float]]:
    """Yield (resource, left, right) for cpu, memory and the scalars of ``left``.

    With ``infinity``, a scalar that ``right`` lacks is left out.
    """
    yield CPU, left.cpu, right.cpu
    yield MEMORY, left.memory, right.memory
    others = right.others
    for name, amount in sorted(left.others.items()):
        if missing == "zero" or name in others:
            yield name, amount, others.get(name, 0)


def _requested(requested: Amounts) -> Iterator[str]:
    for name in (CPU, MEMORY, *sorted(requested.others)):
        if name != PODS and requested.get(name) > 0:
            yield name
