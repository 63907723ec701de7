"""Remembers which keys a dump or a recording has dropped, because a user's plugin may need one of them."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched.documents.errors import printable
from gangsched.manifests.dumps.facts import Tables
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig

_TABLE = "dropped keys"


def dropped_in(item: Raw) -> list[str]:
    """Return the annotation keys and field names that were removed from a cluster dump when the dump was written.

    ``item`` is the dump's Snapshot object, which lists the names in ``spec.dropped``. The object need not be valid: if
    that field is not a list, the result is empty.
    """
    keys = dig(item, "spec", "dropped")
    return [printable(key) for key in keys] if isinstance(keys, list) else []


def note_dropped(tables: Tables, keys: Iterable[str]) -> None:
    for key in keys:
        tables.setdefault(_TABLE, {})[key] = ""


def dropped_keys(tables: Tables) -> list[str]:
    return list(tables.get(_TABLE, ()))
