"""Converts the quantities in manifests, given as text or as numbers, to nano-units."""

from __future__ import annotations

import math
from collections.abc import Mapping
from functools import lru_cache

from gangsched.documents.errors import describe, found
from gangsched_framework.errors import InputError
from gangsched_framework.quantity import WRONG_FORMAT, parse_amount, round_up_to_milli

INT_OR_TEXT = "a whole number, or a quantity as text"
_ALLOWED = "a quantity such as 2, 500m or 1.5Gi"


def amount_of(value: object) -> int:
    """Nano-units of a quantity, never negative. Raises InputError."""
    return _amount(value, "")


def amounts_of(raw: object, *, round_up: bool) -> dict[str, int]:
    """Convert a map of quantities to nano-units, by resource name. ``round_up`` rounds up to whole milli-units."""
    if not raw:
        return {}
    assert isinstance(raw, Mapping)  # the shape was checked
    amounts: dict[str, int] = {}
    for name, value in raw.items():
        if value is None:
            amounts[name] = 0
            continue
        try:
            amount = _amount(value, name)
        except InputError as error:
            raise error.under(name) from None
        amounts[name] = round_up_to_milli(amount) if round_up else amount
    return amounts


def require_int_or_text(value: object) -> None:
    """Raise InputError for a fraction without quotes, which the schema of a CRD does not take for a quantity."""
    if isinstance(value, float) and not value.is_integer():
        raise found(describe(value), INT_OR_TEXT, hint=f'"{value}" in quotes')


def _amount(value: object, resource: str) -> int:
    try:
        return _parsed(_text_of(value), resource)
    except ValueError as error:
        # The examples say more than upstream's reason for a wrong format, which is a regular expression.
        reason = "" if error.args == (WRONG_FORMAT,) else f" ({error})"
        raise found(describe(value), _ALLOWED + reason) from None


def _text_of(value: object) -> str:
    if isinstance(value, str):
        return value
    if isinstance(value, bool) or not isinstance(value, int | float):
        raise found(describe(value), _ALLOWED)
    if isinstance(value, float) and not math.isfinite(value):
        raise found(describe(value), _ALLOWED)
    if isinstance(value, int) and abs(value) > 10**40:
        raise found("a number beyond 2**63 - 1", _ALLOWED)
    # `repr` gives a float's digits as they were written, so parsing that text as a decimal loses nothing.
    return repr(value)


@lru_cache(maxsize=8192)
def _parsed(text: str, resource: str) -> int:
    return parse_amount(text, resource)
