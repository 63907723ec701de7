"""Turns an event trace or a history that a program holds into the bytes of its file, so that one reader serves both."""

from __future__ import annotations

import io
import json
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain, islice
from typing import TYPE_CHECKING, Any, BinaryIO

from gangsched.documents.errors import invalid
from gangsched.traces.complaints import Complaints
from gangsched_framework.client_models import is_client_model
from gangsched_framework.plain import plain_document

if TYPE_CHECKING:
    from _typeshed import WriteableBuffer

_VERBS = ("add", "update", "delete")


def rows_or_stream(given: Any, complaints: Complaints) -> tuple[Any, BinaryIO | None]:
    """Prepare a trace that a program passed as Python objects, and return the pair (rows, stream).

    If ``given`` holds trace events or Kubernetes objects, ``stream`` is a binary stream of their JSON and ``rows`` is
    None. Otherwise ``rows`` holds the rows of a table and ``stream`` is None.

    The caller must read the returned rows instead of ``given``, because this function consumes the first item of an
    iterator.
    """
    if _is_manifest(given):
        return None, _stream([given], complaints)
    if not isinstance(given, list | tuple | Iterator):
        return given, None
    rest = iter(given)
    head = list(islice(rest, 1))
    items = chain(head, rest)
    if head and _is_line(head[0]):
        return None, _stream(items, complaints)
    if head and _is_manifest(head[0]):
        return None, _stream([{"apiVersion": "v1", "kind": "List", "items": list(items)}], complaints)
    return items, None


def _is_line(item: object) -> bool:
    """Return whether the item is the header or an event of an event trace.

    The caller tests a trace's first item, which should be the header. An event counts too, so that a trace without its
    header still reaches the trace reader, which reports the missing header.
    """
    if not isinstance(item, Mapping):
        return False
    bodies = (item.get(verb) for verb in _VERBS)
    return "gangsched_trace" in item or any(isinstance(body, Mapping) or is_client_model(body) for body in bodies)


def _is_manifest(item: object) -> bool:
    if not isinstance(item, Mapping):
        return is_client_model(item)
    return "apiVersion" in item and (isinstance(item.get("metadata"), Mapping) or isinstance(item.get("items"), list))


def _stream(documents: Iterable[object], complaints: Complaints) -> BinaryIO:
    return io.BufferedReader(_Lines(_encoded(documents, complaints)))


def _encoded(documents: Iterable[object], complaints: Complaints) -> Iterator[bytes]:
    """Yield each document as one line of JSON, so that an error's line number is the document's position."""
    for number, document in enumerate(documents, start=1):
        try:
            text = json.dumps(plain_document(document), default=_refuse)
        except (TypeError, ValueError, RecursionError) as problem:
            complaints.add(number, invalid(f"this item of the trace cannot be converted to JSON: {problem}"))
            text = ""
        yield f"{text}\n".encode()


def _refuse(value: object) -> None:
    raise TypeError(f"found a {type(value).__name__}, but expected dicts, lists, text and numbers, with t in seconds")


class _Lines(io.RawIOBase):
    """A binary stream that reads from an iterator of lines.

    The stream takes each line only when the line is needed, because a generated trace may not fit in memory.
    """

    def __init__(self, lines: Iterator[bytes]) -> None:
        self._lines, self._rest = lines, memoryview(b"")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: WriteableBuffer) -> int:
        view = memoryview(buffer).cast("B")
        self._rest = self._rest or memoryview(next(self._lines, b""))
        size = min(len(view), len(self._rest))
        view[:size], self._rest = self._rest[:size], self._rest[size:]
        return size
