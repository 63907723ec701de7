"""Writes an amount of a resource for people. ``resources.quantity`` writes it exactly."""

from __future__ import annotations

from gangsched_framework.quantity import UNIT
from gangsched_framework.resources import CPU, in_bytes

BINARY_UNITS = (("Ti", 2**40), ("Gi", 2**30), ("Mi", 2**20), ("Ki", 2**10))


def per_unit(resource: str) -> int:
    """The stored value of one CPU, byte or device in ``Resources``."""
    return 1000 if resource == CPU else 1


def number(resource: str, stored: float) -> str:
    """``8``, ``0.5`` or ``16Gi``, from an amount as ``Resources`` stores it."""
    units = BINARY_UNITS if in_bytes(resource) else ()
    suffix, size = next((unit for unit in units if stored >= unit[1]), ("", per_unit(resource)))
    return f"{stored / size:,.3f}".rstrip("0").rstrip(".") + suffix


def quota_amount(name: str, nano_units: int) -> tuple[str, int]:
    """The resource behind a ResourceQuota's ``name``, and the amount as ``Resources`` stores it."""
    resource = name.removeprefix("requests.").removeprefix("limits.")
    return resource, -(-nano_units * per_unit(resource) // UNIT)


def quota_number(name: str, nano_units: int) -> str:
    return number(*quota_amount(name, nano_units))


def natural_number(resource: str, amount: float) -> str:
    """As ``number``, from an amount in CPUs, bytes or devices."""
    return number(resource, amount * per_unit(resource))
