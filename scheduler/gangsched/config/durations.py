"""Reads durations as Go writes them: ``10s``, ``1m30s``, ``-1.5h``."""

from __future__ import annotations

from fractions import Fraction

from gangsched_framework.durations import duration_parts


def nanoseconds(text: str) -> int | None:
    """The duration in whole nanoseconds; None if the text is not a duration or does not fit in 64 bits."""
    parts = duration_parts(text[1:] if text.startswith(("-", "+")) else text)
    if parts is None:
        return None
    total = int(sum(Fraction(amount) * unit for amount, unit in parts))
    return None if total >= 2**63 else -total if text.startswith("-") else total
