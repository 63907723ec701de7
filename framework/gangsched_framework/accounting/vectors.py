"""Arithmetic on resource amounts, stored as tuples of integers. ``stored_amounts`` defines the units."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import lru_cache, reduce
from itertools import repeat, zip_longest
from operator import add, mul, sub

from gangsched_framework.pod_requests import is_scalar
from gangsched_framework.policies import require_nano_units
from gangsched_framework.quantity import MILLI, UNIT, round_away
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, Resources

Vector = tuple[int, ...]
"""An amount of each resource, in the order of ``Accounts.names``; a shorter one ends in zeros."""

_LEAST_AMOUNT = 0.1
"""Less than this is only the rounding of a water-filling. It is Volcano's tolerance."""


def stored_amounts(resources: Resources, pods: int = 0) -> dict[str, int]:
    """Amounts by name in the units of fair sharing: milli-CPU, bytes, pods, thousandths of everything else.

    ``pods`` is added to the resource of that name. Names that start with ``count/`` are dropped.
    """
    amounts = {CPU: resources.milli_cpu, MEMORY: resources.memory}
    if resources.ephemeral_storage:
        amounts[EPHEMERAL_STORAGE] = resources.ephemeral_storage * 1000
    if resources.pods or pods:
        amounts[PODS] = resources.pods + pods
    for name, amount in resources.scalars.items():
        if not name.startswith("count/"):
            amounts[name] = amount * 1000
    return amounts


def written_amounts(nano_units: Mapping[str, int]) -> dict[str, int]:
    """Convert an API object's resource list to the units of ``stored_amounts``.

    Resources that Volcano does not count are dropped.
    """
    amounts = {}
    for name, nano in nano_units.items():
        if name in (MEMORY, PODS):
            unit = UNIT
        elif name in (CPU, EPHEMERAL_STORAGE) or (is_scalar(name) and not name.startswith("count/")):
            unit = MILLI
        else:
            continue
        if type(nano) is not int:
            require_nano_units({name: nano})
        amounts[name] = round_away(nano, unit)
    return amounts


@lru_cache(1024)  # it is asked about the requests of jobs, which repeat
def above(left: Vector, right: Vector) -> Vector:
    """The difference of every resource, but never below zero."""
    return tuple([amount if amount > 0 else 0 for amount in minus(left, right)])


def plus(left: Vector, right: Vector) -> Vector:
    """Add two resource vectors, resource by resource."""
    if len(left) == len(right):
        return (*map(add, left, right),)  # a fifth faster than tuple(…)
    if not left:
        return right
    return tuple(a + b for a, b in zip_longest(left, right, fillvalue=0))


def minus(left: Vector, right: Vector) -> Vector:
    """Subtract the second resource vector from the first. An amount of the result may be negative."""
    if len(left) == len(right):
        return (*map(sub, left, right),)
    if not right:
        return left
    return tuple(a - b for a, b in zip_longest(left, right, fillvalue=0))


def total_of(vectors: Iterable[Vector]) -> Vector:
    """Add any number of resource vectors."""
    return reduce(plus, vectors, ())


def largest_of(vectors: Iterable[Vector]) -> Vector:
    """Return the largest amount of each resource among the vectors."""
    return tuple(map(max, zip_longest(*vectors, fillvalue=0)))


def share_of(held: Iterable[float], whole: Iterable[float]) -> float:
    """Return the largest ratio of held to whole over the resources. One that ``whole`` lacks does not count."""
    return max([own / amount for own, amount in zip(held, whole, strict=False) if amount >= _LEAST_AMOUNT], default=0.0)


@lru_cache(1024)
def times(vector: Vector, count: int) -> Vector:
    """``count`` times every resource."""
    return (*map(mul, vector, repeat(count)),)
