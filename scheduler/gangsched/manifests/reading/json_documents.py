"""Parses JSON with the standard library's fast decoder. A ``List`` is parsed one item at a time."""

from __future__ import annotations

import json
import re
from collections.abc import Generator, Iterator, Sequence
from typing import Any, NamedTuple

from gangsched.documents.errors import Step, invalid, printable
from gangsched.documents.strict_json import SURROGATE, RepeatedKey, refuse_constant, refuse_lone_surrogates, unique_keys
from gangsched.documents.strict_yaml import Repeated, whole_or_float
from gangsched.manifests.dumps.server import is_from_server
from gangsched_framework.errors import InputError

_SPACE = re.compile(r"[ \t\n\r]*")
_TOO_DEEP = "found values nested too deeply"


def _number(text: str) -> int | float:
    return whole_or_float(float(text))


_STRICT = json.JSONDecoder(object_pairs_hook=unique_keys, parse_float=_number, parse_constant=refuse_constant)
_FAST = json.JSONDecoder(parse_float=_number, parse_constant=refuse_constant)
_LENIENT = json.JSONDecoder()
_LIST_START = re.compile(
    r"""\{\s*(?:"(?:apiVersion|kind|metadata)"\s*:\s*(?:"[^"\\]*"|\{[^{}]*\})\s*,\s*){0,3}"items"\s*:\s*\["""
)
"""Matches the start of a ``List`` up to its first item, as kubectl and the API server write it."""
_FIRST_KEY = r"""["']?(?:apiVersion|kind|metadata|spec|status)["']?\s*:"""
_FIRST_ITEM = re.compile(rf"\A{_LIST_START.pattern}\s*\{{\s*{_FIRST_KEY}|^items:\s+-\s+{_FIRST_KEY}", re.MULTILINE)


def opens_with_items(head: str) -> bool:
    """Whether the start of a JSON or YAML text shows ``items`` that are Kubernetes objects.

    The list's own ``apiVersion`` and ``kind`` may follow its items, megabytes later.
    """
    return _FIRST_ITEM.search(head.lstrip()) is not None


class Piece(NamedTuple):
    """A whole document, or item number ``item`` of a list.

    ``header`` holds the list's fields before ``items``. ``end`` is the number of characters read so far.
    """

    document: int
    content: Any
    end: int
    item: int | None = None
    header: Any = None


class JsonReader:
    """Reads consecutive JSON documents. Raises InputError with ``where`` set to ``NAME:LINE``.

    A parsed dump takes many times the memory of its text. So the items of a list are yielded one by one, followed by
    the list without its items.
    """

    def __init__(self, text: str, name: str, repeated: Repeated) -> None:
        self._text, self._name, self._repeated = text, name, repeated
        self._trusted = False
        """Whether the last value came from an API server. The next one is then not checked for duplicate keys.

        A server repeats no key, and the check doubles the parse time.
        """
        self._told = False

    def pieces(self) -> Iterator[Piece]:
        text, index = self._text, 0
        start = _skip(text, 0)
        while start < len(text):
            end = yield from self._list(index, start)
            if end is None:
                document, end = self._value(start)
                yield Piece(index, document, end)
            start, index = _skip(text, end), index + 1

    def _list(self, index: int, start: int) -> Generator[Piece, None, int | None]:
        """Yield the pieces of the list at ``start``, and return its end.

        Return None if it must be parsed as a whole.
        """
        text = self._text
        match = _LIST_START.match(text, start)
        if match is None or not _decodes(match[0] + "]}", 0, _FAST):
            return None
        header = json.loads(match[0] + "]}")
        if not str(header.get("kind", "List")).endswith("List"):
            return None
        has_header = {"kind", "apiVersion"} <= header.keys()
        position, number = _skip(text, match.end()), 0
        while number or not text.startswith("]", position):
            item, end = self._value(position, "items", number)
            if not has_header and not (isinstance(item, dict) and {"kind", "apiVersion"} <= item.keys()):
                # The item takes its type from fields of the list that follow the items.
                if not number:
                    return None
                header, has_header = {**self._value(start)[0], "items": []}, True
            yield Piece(index, item, end, number, header)
            position, number = _skip(text, end), number + 1
            if not text.startswith(",", position):
                break
            position = _skip(text, position + 1)
        if text.startswith("]", position):
            try:
                rest, end = _STRICT.raw_decode(match[0] + text[position : position + 2**16])
            except InputError, ValueError, RecursionError:
                pass
            else:
                end += position - len(match[0])
                yield Piece(index, rest, end)
                return end
        whole, end = self._value(start)  # raises with the exact place, if the text has an error
        yield Piece(index, {**whole, "items": []}, end)
        return end

    def _value(self, start: int, *steps: Step) -> tuple[Any, int]:
        text, name = self._text, self._name
        try:
            value, end = self._decode(start)
        except json.JSONDecodeError as error:
            message = f"found broken JSON: {error.msg[:1].lower()}{error.msg[1:]}"
            if message.endswith(" at"):  # Python's message leads up to a position
                message += f" column {error.colno}"
            raise _at(name, text, error.pos, invalid(message)) from None
        except InputError as fault:
            path, position = _place_of_fault(text, start, _FAST)
            raise _at(name, text, position, fault.under(*steps, *path)) from None
        except RecursionError:
            raise _at(name, text, start, invalid(_TOO_DEEP)) from None
        except ValueError as error:  # a number of more digits than Python converts
            raise _at(name, text, start, invalid(f"found a number that is too long ({printable(error)})")) from None
        if SURROGATE.search(text, start, end):
            try:
                refuse_lone_surrogates(value)
            except InputError as fault:
                raise _at(name, text, start, fault) from None
        return value, end

    def _decode(self, start: int) -> tuple[Any, int]:
        text, unchecked = self._text, self._trusted or self._told
        try:
            value, end = (_FAST if unchecked else _STRICT).raw_decode(text, start)
        except RepeatedKey:
            value, end = _FAST.raw_decode(text, start)
            path, position = _place_of_fault(text, start, _STRICT)
            self._repeated(str(path[-1]), _line(text, position))
            self._told = True
        self._trusted = isinstance(value, dict) and is_from_server(value)
        if unchecked and not (self._trusted or self._told):
            return self._decode(start)
        return value, end


def json_line(text: str, index: int, path: Sequence[Step]) -> int:
    """The line of the value at ``path`` in document ``index``.

    If there is no such value, that of its nearest parent.
    """
    position = _skip(text, 0)
    for _ in range(index):
        position = _skip(text, _LENIENT.raw_decode(text, position)[1])
    return _line(text, _seek(text, position, path))


def _seek(text: str, position: int, path: Sequence[Step]) -> int:
    nearest = position
    for step in path:
        for key, key_at, value_at in _members(text, position):
            if key == step:
                nearest, position = key_at, value_at
                break
        else:
            break
    return nearest


def _members(text: str, position: int) -> Iterator[tuple[Step, int, int]]:
    """Yield (key or index, start of the key, start of the value) for each member of an object or array."""
    opening = text[position : position + 1]
    if opening not in ("{", "["):
        return
    position = _skip(text, position + 1)
    index = 0
    while text[position] not in "]}":
        key: Step = index
        key_at = position
        if opening == "{":
            decoded, position = _LENIENT.raw_decode(text, position)
            key = str(decoded)
            position = _skip(text, _skip(text, position) + 1)
        yield key, key_at, position
        position = _skip(text, _LENIENT.raw_decode(text, position)[1])
        if text[position] == ",":
            position = _skip(text, position + 1)
        index += 1


def _place_of_fault(text: str, position: int, decoder: json.JSONDecoder) -> tuple[tuple[Step, ...], int]:
    """The path and position of a duplicate key or forbidden constant.

    It is the innermost value that fails to decode.
    """
    path: list[Step] = []
    while True:
        seen: dict[Step, None] = {}
        for key, key_at, value_at in _members(text, position):
            if not _decodes(text, value_at, decoder):
                path.append(key)
                position = value_at
                break
            if key in seen and decoder is _STRICT:
                return (*path, printable(key)), key_at
            seen[key] = None
        else:
            return tuple(path), position


def _decodes(text: str, position: int, decoder: json.JSONDecoder) -> bool:
    try:
        decoder.raw_decode(text, position)
    except InputError, ValueError:
        return False
    return True


def _skip(text: str, position: int) -> int:
    match = _SPACE.match(text, position)
    return match.end() if match else position


def _line(text: str, position: int) -> int:
    return text.count("\n", 0, position) + 1


def _at(name: str, text: str, position: int, error: InputError) -> InputError:
    error.where = f"{name}:{_line(text, position)}"
    return error
