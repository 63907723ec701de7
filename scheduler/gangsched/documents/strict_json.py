"""Refuses what Python's JSON decoder accepts but no valid input has: repeated keys, NaN, lone surrogates, deep nesting.

Each reader of JSON builds its own decoder from these checks, because each reads numbers and names places differently.
"""

from __future__ import annotations

import re
from collections import Counter
from typing import Any, NoReturn

from gangsched.documents.errors import found, printable
from gangsched_framework.errors import InputError

MAX_DEPTH = 100
"""The deepest nesting of lists and mappings. The deepest Kubernetes object has about 30 levels."""

SURROGATE = re.compile(r"\\u[dD][89a-fA-F]")
"""The escape of half a surrogate pair. A text without it needs no ``refuse_lone_surrogates``."""
_HALF_OF_PAIR = re.compile(r"[\ud800-\udfff]")


class RepeatedKey(InputError):
    """An object has a key twice."""


def unique_keys(pairs: list[tuple[str, Any]]) -> dict[str, Any]:
    """An ``object_pairs_hook`` that raises RepeatedKey."""
    mapping = dict(pairs)
    if len(mapping) < len(pairs):
        key = next(key for key, count in Counter(key for key, _ in pairs).items() if count > 1)
        fix = "remove one, because a JSON object may have each key only once"
        raise RepeatedKey("", None, f'found the key "{printable(key)}" twice; {fix}')
    return mapping


def refuse_constant(name: str) -> NoReturn:
    """A ``parse_constant`` that raises InputError for NaN and the infinities."""
    raise found(name, "finite numbers")


def refuse_lone_surrogates(value: object) -> None:
    """Raise InputError if a text has an escape such as ``\\ud800``. It is no character, so it cannot be written out."""
    waiting = [value]
    while waiting:
        each = waiting.pop()
        if isinstance(each, dict):
            waiting += [*each, *each.values()]
        elif isinstance(each, list):
            waiting += each
        elif isinstance(each, str) and _HALF_OF_PAIR.search(each):
            raise found(f'text "{printable(each)}" with half a surrogate pair', "whole characters")


def refuse_deep_nesting(value: object) -> None:
    """Raise InputError if the value has more than ``MAX_DEPTH`` levels."""
    level: list[Any] = [value] if isinstance(value, dict | list) else []
    for _ in range(MAX_DEPTH):
        children = (child for each in level for child in (each.values() if isinstance(each, dict) else each))
        level = [child for child in children if isinstance(child, dict | list)]
        if not level:
            return
    raise too_deep()


def too_deep() -> InputError:
    return found("JSON nested too deeply", f"at most {MAX_DEPTH} levels")
