"""The rule for the keys of a user's sort: a number, a text or a tuple of those."""

from __future__ import annotations

import re
from numbers import Real
from operator import eq
from typing import Any

from gangsched_framework.plain import plain_scalar

ALLOWED = "a number, a text or a tuple of those, without NaN"
_NUMBERS = (int, float, bool)
_AMOUNT = re.compile(r"-?[0-9][0-9.,]*(ms|[smh]|[KMGT]i?)?")
"""A cell such as ``1.50`` or ``30m`` stays text. As a key, it would put 10.50 before 9.50."""


def as_key(found: object) -> object:
    """Return a key as a tuple of Python's own values. Anything else stays as it is."""
    if isinstance(found, tuple | list):
        return tuple(map(plain_scalar, found))
    found = plain_scalar(found)
    return (found,) if isinstance(found, Real | str) else found


class KeyChecks:
    """Checks the keys that one method of one plugin returns."""

    def __init__(self, method: str) -> None:
        # Programs rely on any items that compare in the other two, such as ``(x is None, x)`` or padded digits.
        self._checks_items = method == "sort_key"
        self._usual: set[tuple[type, ...]] = set()
        """The types of the keys that have passed, and hold only numbers."""
        self._holds_text: dict[int, bool] = {}
        """For each place in a key, whether the first key had a text there."""

    def is_usual(self, key: tuple[Any, ...]) -> bool:
        """A quick test of whether the key needs no other check."""
        return tuple(map(type, key)) in self._usual and all(map(eq, key, key))  # NaN differs from itself

    def fault_of(self, key: tuple[Any, ...], subject: Any) -> str:
        """Say why a tuple without NaN cannot order this job or queue, or return ''."""
        if self._checks_items:
            for place, item in enumerate(key):
                if fault := self._fault_of_item(item, place, subject):
                    return fault
        if all(type(item) in _NUMBERS for item in key):
            self._usual.add(tuple(map(type, key)))
        return ""

    def _fault_of_item(self, item: object, place: int, job: Any) -> str:
        if not isinstance(item, Real | str):  # a misspelt ``get`` gives None, and would give the order of arrival
            return f"but expected {ALLOWED}"
        is_text = isinstance(item, str)
        if self._holds_text.setdefault(place, is_text) != is_text:
            other = "a number" if is_text else "a text"
            return f"but another job's key has {other} as item {place + 1}, and a text and a number have no order"
        if isinstance(item, str) and _AMOUNT.fullmatch(item) and item not in (job.name, job.queue):
            return f'whose text "{item}" would be sorted letter by letter; make it a number, as with float(…)'
        return ""
