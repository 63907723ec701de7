"""Durations as Go writes them: ``10s``, ``1m30s``, ``-1.5h``."""

from __future__ import annotations

from fractions import Fraction

from gangsched_framework.durations import UNITS, duration_parts


def canonical(nanos: int) -> str:
    """The duration as Go prints it: ``10m0s``, ``1.5s``, ``250ms``, ``0s``."""
    sign, rest = "-" if nanos < 0 else "", abs(nanos)
    if rest < UNITS["s"]:
        unit = next((unit for unit in ("ms", "µs") if rest >= UNITS[unit]), "ns") if rest else "s"
        return f"{sign}{_decimal(rest, UNITS[unit])}{unit}"
    minutes, rest = divmod(rest, UNITS["m"])
    hours, minutes = divmod(minutes, 60)
    seconds = f"{_decimal(rest, UNITS['s'])}s"
    longer = f"{hours}h{minutes}m" if hours else f"{minutes}m" if minutes else ""
    return sign + longer + seconds


def _decimal(amount: int, unit: int) -> str:
    whole, rest = divmod(amount, unit)
    return f"{whole}.{str(unit + rest)[1:]}".rstrip("0").rstrip(".")


def nanoseconds(text: str) -> int | None:
    """The duration in whole nanoseconds; None if the text is not a duration or does not fit in 64 bits."""
    parts = duration_parts(text[1:] if text.startswith(("-", "+")) else text)
    if parts is None:
        return None
    total = int(sum(Fraction(amount) * unit for amount, unit in parts))
    return None if total >= 2**63 else -total if text.startswith("-") else total
