"""Reads objects that a program gives in nested lists or generators, as in ``[group, pods]``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, KeysView, ValuesView
from functools import lru_cache
from io import IOBase
from typing import Any

from gangsched_framework.errors import GangschedError

_MAX_DEPTH = 40


@lru_cache(maxsize=256)  # a check against an abstract class is slow, and every applied object gets one
def holds_several(kind: type) -> bool:
    """Whether a value of this type stands for its items. A set has no order, and an open file's items are lines."""
    return issubclass(kind, list | tuple | Iterator | KeysView | ValuesView) and not issubclass(kind, IOBase)


def leaves(items: Iterable[Any], depth: int = 0) -> Iterator[Any]:
    """Yield the items, with each list or iterator replaced by its own. None, an empty YAML document, is skipped."""
    if depth > _MAX_DEPTH:
        raise GangschedError(f"the lists of objects are nested more than {_MAX_DEPTH} deep; does one contain itself?")
    for item in items:
        if holds_several(item.__class__):
            yield from leaves(item, depth + 1)
        elif item is not None:
            yield item
