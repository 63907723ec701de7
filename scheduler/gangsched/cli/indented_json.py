"""``json.dumps(indent=2, ensure_ascii=False)`` in pieces. With an indent, Python 3.11 does not use its C encoder."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from json.encoder import encode_basestring
from typing import Any

_SCALARS: dict[type, Callable[[Any], str]] = {str: encode_basestring, int: repr, type(None): lambda _: "null"}
_encode = json.JSONEncoder(indent=2, ensure_ascii=False).encode


def json_pieces(value: Any, newline: str = "\n", levels: int = 2) -> Iterator[str]:
    """The outer ``levels`` of mappings come entry by entry, so that millions of entries are never one text."""
    if not (isinstance(value, dict) and value and all(isinstance(key, str) for key in value)):
        yield _text(value, newline)
        return
    inner, lead = newline + "  ", "{"
    for key, item in value.items():
        yield f"{lead}{inner}{encode_basestring(key)}: "
        yield from json_pieces(item, inner, levels - 1) if levels > 1 else (_text(item, inner),)
        lead = ","
    yield newline + "}"


def _text(value: Any, newline: str) -> str:
    kind = type(value)
    if kind in _SCALARS:
        return _SCALARS[kind](value)
    inner = newline + "  "
    if kind is list:
        opening, entries, closing = "[", [_text(item, inner) for item in value], "]"
    elif kind is dict and set(map(type, value)) <= {str}:
        opening, entries, closing = "{", [f"{encode_basestring(k)}: {_text(v, inner)}" for k, v in value.items()], "}"
    else:
        return _encode(value).replace("\n", newline)
    return opening + inner + f",{inner}".join(entries) + newline + closing if entries else opening + closing
