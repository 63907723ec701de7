"""Finds the line of a value in a YAML or JSON text. It is used only to report errors."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import yaml

from gangsched.documents.strict_yaml import EVENT_LOADER

ValuePath = tuple[str | int, ...]
"""Keys and list indexes from the top of a document to a value."""


def line_of(text: str, document: int, path: Sequence[str | int]) -> int | None:
    """The line (from 1) of the value at ``path`` in a document (from 0). A mapping's value has the line of its key.

    If there is no such value, the line of the nearest one above it. None when the text cannot be read that far.
    """
    wanted = list(path)
    best: int | None = None
    for number, found, line in _walk(text):
        if number > document:
            break
        if number == document and found == wanted[: len(found)]:
            best = line
            if len(found) == len(wanted):
                break
    return best


def lines(text: str, document: int = 0) -> dict[ValuePath, int]:
    """The line of every value of one document, by its path. For small files."""
    return {tuple(path): line for number, path, line in _walk(text) if number == document}


def item_lines(text: str) -> dict[tuple[int, int], int]:
    """The line of each item of the documents' lists, by (document, index). A document that is no list is item 0."""
    tops = ((number, path[0] if path else 0, line) for number, path, line in _walk(text) if len(path) <= 1)
    return {(number, index): line for number, index, line in tops if isinstance(index, int)}


def _walk(text: str) -> Iterator[tuple[int, list[str | int], int]]:
    """Yield the document number, path and line of each readable value. The path list is reused and changes."""
    document = -1
    path: list[str | int] = []
    in_map: list[bool] = []
    key_next = True
    event: Any
    try:
        for event in yaml.parse(text, Loader=EVENT_LOADER):
            kind = event.__class__
            if kind is yaml.DocumentStartEvent:
                document, path, in_map, key_next = document + 1, [], [], True
            elif kind is yaml.MappingEndEvent or kind is yaml.SequenceEndEvent:
                path.pop()
                in_map.pop()
                key_next = True
            elif in_map and in_map[-1] and key_next and kind is yaml.ScalarEvent:
                path[-1] = event.value
                key_next = False
                yield document, path, event.start_mark.line + 1
            elif kind in (yaml.ScalarEvent, yaml.AliasEvent, yaml.MappingStartEvent, yaml.SequenceStartEvent):
                if not in_map:
                    yield document, path, event.start_mark.line + 1
                elif not in_map[-1]:
                    path[-1] = int(path[-1]) + 1
                    yield document, path, event.start_mark.line + 1
                key_next = True
                if kind is yaml.MappingStartEvent or kind is yaml.SequenceStartEvent:
                    in_map.append(kind is yaml.MappingStartEvent)
                    path.append(-1)
    except yaml.YAMLError, UnicodeEncodeError:  # the caller has already reported the syntax error
        return
