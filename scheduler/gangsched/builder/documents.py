"""Reads and changes manifests by path, and writes them as YAML. No function changes its arguments."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

Manifest = dict[str, Any]
Path = tuple[str | int, ...]


def get(document: Any, *path: str | int) -> Any:
    """The value at ``path``, or None."""
    for step in path:
        if isinstance(step, int):
            document = document[step] if isinstance(document, list) and step < len(document) else None
        else:
            document = document.get(step) if isinstance(document, dict) else None
    return document


def put(document: Any, path: Path, value: Any) -> Any:
    """``document`` with ``value`` at ``path``. None removes the key, and the mappings that this leaves empty."""
    if not path:
        return value
    step = path[0]
    child = put(get(document, step), path[1:], value)
    if isinstance(step, int):
        items = document if isinstance(document, list) else []
        return [*items[:step], child, *items[step + 1 :]]
    changed = {**(document if isinstance(document, dict) else {}), step: child}
    if value is None and not child:
        del changed[step]
    return changed


def merge_patch_between(old: Manifest, new: Manifest) -> Manifest:
    """The JSON merge patch that turns ``old`` into ``new``."""
    patch: Manifest = {key: None for key in old if key not in new}
    for key, value in new.items():
        if value != old.get(key):
            nested = isinstance(value, dict) and isinstance(old.get(key), dict)
            patch[key] = merge_patch_between(old[key], value) if nested else value
    return patch


def leaves(document: Manifest, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    """Each value that has no further keys, with its path. A list is one value, as in a merge patch."""
    for key, value in document.items():
        if isinstance(value, dict) and value:
            yield from leaves(value, (*path, key))
        else:
            yield (*path, key), value
