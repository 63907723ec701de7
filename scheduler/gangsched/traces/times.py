"""Times of traces: decimal texts to integer engine nanoseconds, never through a float."""

from __future__ import annotations

from decimal import Decimal, InvalidOperation

from gangsched_framework.durations import LATEST as LATEST
from gangsched_framework.durations import (
    LONGEST,
    to_nanoseconds,
)
from gangsched_framework.durations import SECOND as SECOND
from gangsched_framework.durations import parse_duration as parse_duration

DAY = 86_400 * SECOND


def parse_seconds(text: str) -> int:
    """Nanoseconds of a decimal number of seconds, rounded to the nearest one (half to even).

    Raises ValueError if the text is not a finite number, is negative, or exceeds ``LATEST``.
    """
    if len(text) > LONGEST:
        raise ValueError(f"more than {LONGEST} characters")
    try:
        # Decimal would also accept non-ASCII digits and underscores.
        amount = Decimal(text if text.isascii() and "_" not in text else "")
    except InvalidOperation:
        raise ValueError("not a decimal number") from None
    if not amount.is_finite():
        raise ValueError("not a finite number")
    return to_nanoseconds(amount, SECOND)


def seconds(nanoseconds: int) -> int | float:
    """Engine time for people and JSON: seconds, a whole number where it is one."""
    whole, rest = divmod(nanoseconds, SECOND)
    return nanoseconds / SECOND if rest else whole
