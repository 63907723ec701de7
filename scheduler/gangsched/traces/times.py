"""Times of traces: decimal texts to integer engine nanoseconds, never through a float."""

from __future__ import annotations

import re
from decimal import Decimal, InvalidOperation

from gangsched_framework.durations import LATEST as LATEST
from gangsched_framework.durations import (
    LONGEST,
    to_nanoseconds,
)
from gangsched_framework.durations import SECOND as SECOND
from gangsched_framework.durations import parse_duration as parse_duration

DAY = 86_400 * SECOND

_DAYS = re.compile(r"([0-9]{1,9})d ?")
_GAP = re.compile(r"(?<=[a-z]) (?=[0-9.])")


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


def parse_span(text: str) -> int:
    """``parse_duration`` that also takes days and spaces, as our reports show durations: ``1d12h``, ``2d 13h``."""
    days = _DAYS.match(text)
    rest = _GAP.sub("", text[days.end() :] if days else text)
    try:
        total = (int(days[1]) * DAY if days else 0) + (parse_duration(rest) if rest or not days else 0)
    except ValueError as problem:
        raise ValueError(str(problem).replace("units h,", "units d, h,")) from None
    if total > LATEST:
        raise ValueError(f"longer than {LATEST // SECOND} s")
    return total


def seconds(nanoseconds: int) -> int | float:
    """Engine time for people and JSON: seconds, a whole number where it is one."""
    whole, rest = divmod(nanoseconds, SECOND)
    return nanoseconds / SECOND if rest else whole
