"""Records what the reader passes over, so that the check of the queues can tell whether a change touches it."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import NamedTuple
from zlib import crc32

from gangsched.documents.errors import printable
from gangsched.manifests.dumps.common_fields import controller_of
from gangsched.manifests.dumps.facts import Tables
from gangsched.manifests.dumps.server import is_from_server
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.cron_job import CRON_JOB
from gangsched.manifests.workloads.keys import key_of

_LISTS = (list, tuple)
_CONTAINERS = (dict, list, tuple, Mapping)
_OBJECTS = "unread objects"
_LOST_TEXT = "lost text"
"""The table of the text that never reaches the decoder, such as the first value of a repeated key."""


class Unread(NamedTuple):
    api_version: str
    is_from_server: bool
    checksum: int


def note_unread(tables: Tables, manifest: Raw) -> None:
    """Record a skipped object.

    A dump's events and the objects that a controller has made are left out, since they are many and nobody edits them.
    So are its CronJobs, which the model knows by their pods.
    """
    kind, meta = printable(manifest.get("kind")).replace("/", " "), manifest.get("metadata")
    is_dumped = is_from_server(manifest)
    if kind == "Event" or (is_dumped and (kind == CRON_JOB or controller_of(manifest))):
        return
    key = key_of(kind, text_at(meta, "namespace"), text_at(meta, "name"))
    unread = Unread(printable(manifest.get("apiVersion")), is_dumped, _checksum(manifest))
    tables.setdefault(_OBJECTS, {})[key] = json.dumps(unread)


def forget_unread(tables: Tables, key: str) -> None:
    tables.get(_OBJECTS, {}).pop(key, None)


def unread_objects(tables: Tables) -> dict[str, Unread]:
    return {key: Unread(*json.loads(text)) for key, text in tables.get(_OBJECTS, {}).items()}


def note_lost(tables: Tables, key: str, predicate: str) -> None:
    """Count a loss of text. ``predicate`` continues a sentence that begins with the kind and name in ``key``."""
    table, entry = tables.setdefault(_LOST_TEXT, {}), json.dumps((key, predicate))
    table[entry] = str(int(table.get(entry, 0)) + 1)


def lost_text(tables: Tables) -> dict[tuple[str, ...], int]:
    """Return the count of each (key, predicate) that ``note_lost`` was given."""
    return {tuple(json.loads(entry)): int(count) for entry, count in tables.get(_LOST_TEXT, {}).items()}


def _checksum(manifest: Raw) -> int:
    """Return a checksum of all but the metadata and the status, whatever the order of the keys.

    Each list or mapping is visited once, because YAML aliases can repeat one without bound.
    """
    content = {name: value for name, value in manifest.items() if name not in ("metadata", "status")}
    waiting: list[tuple[int, object]] = [(0, content)]
    total, seen = 0, set[int]()
    while waiting:
        place, value = waiting.pop()
        if isinstance(value, str):
            total += crc32(value.encode(errors="replace"), place + 1)  # so that "1" differs from 1
        elif not isinstance(value, _CONTAINERS):
            total += crc32(ascii(value).encode(), place)
        elif id(value) not in seen:
            seen.add(id(value))
            steps = enumerate(value) if isinstance(value, _LISTS) else value.items()
            waiting += [(crc32(ascii(step).encode(), place), each) for step, each in steps]
    return total
