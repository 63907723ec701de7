"""Parses one JSON object of a trace, strictly."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, NoReturn

from gangsched.documents.errors import describe, found, invalid, printable
from gangsched_framework.errors import InputError

_DEEPEST = 100
"""Levels of nesting of one line; no API object comes near it."""


class WrittenFloat(float):
    """A number with the digits it was written with, so that a time need not go through a float."""

    __slots__ = ("text",)
    text: str

    def __new__(cls, text: str) -> WrittenFloat:
        number = super().__new__(cls, text)
        number.text = text
        return number


def parse_line(text: str) -> Any:
    """The JSON value of a line. Raises InputError: no JSON, a key twice, NaN, absurd numbers or nesting."""
    try:
        value = _DECODER.decode(text)
    except json.JSONDecodeError as problem:
        place = f"in line {problem.lineno} of this object" if "\n" in text else f"at column {problem.colno}"
        raise invalid(f"found no JSON {place} ({problem.msg}), but expected one JSON object") from None
    except RecursionError:
        raise _too_deep() from None
    except ValueError:  # an integer of thousands of digits
        raise found("a number of thousands of digits", "a number that fits in 64 bits") from None
    if not isinstance(value, Mapping):
        raise found(describe(value), "one JSON object")
    if text.count("{") + text.count("[") > _DEEPEST:
        _measure_depth(value)
    if "\\u" in text:
        _check_unicode(value)
    return value


def _refuse(name: str) -> NoReturn:
    raise found(name, "finite numbers")


def without_twins(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    result = dict(pairs)
    if len(result) < len(pairs):
        seen: dict[str, None] = {}
        for key, _ in pairs:
            if key in seen:
                raise invalid(
                    f'found the key "{printable(key)}" twice; remove one, because a JSON object may have each key '
                    "only once"
                )
            seen[key] = None
    return result


_DECODER = json.JSONDecoder(parse_float=WrittenFloat, parse_constant=_refuse, object_pairs_hook=without_twins)


def _measure_depth(value: Any) -> None:
    level, depth = [value], 0
    while level:
        depth += 1
        if depth > _DEEPEST:
            raise _too_deep()
        level = [
            item
            for parent in level
            for item in (parent.values() if isinstance(parent, dict) else parent)
            if isinstance(item, dict | list)
        ]


def _check_unicode(value: Any) -> None:
    """Reject a lone surrogate such as ``\\ud800``. JSON can express it, but it is not valid Unicode."""
    try:
        json.dumps(value, ensure_ascii=False).encode("utf-8")
    except UnicodeEncodeError:
        raise found("half a surrogate pair", "Unicode text") from None


def _too_deep() -> InputError:
    return found("JSON nested too deeply", f"at most {_DEEPEST} levels")
