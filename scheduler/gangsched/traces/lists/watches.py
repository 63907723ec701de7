"""Reads the saved output of ``kubectl get --watch``, with or without ``--output-watch-events``."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from gangsched.documents.errors import describe, found
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.files import WATCH_ERROR, is_watch_event
from gangsched.manifests.reading.lists import flattened
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.keys import key_of_manifest
from gangsched.notes import as_warning
from gangsched.traces.complaints import Complaints
from gangsched.traces.native.event_forms import first_keys
from gangsched.traces.reading import TraceText


def is_watch(text: TraceText) -> bool:
    """Return whether the text begins with an event of a watch, or with one object as a cluster lists it."""
    keys = first_keys(text)
    if not keys or "apiVersion" not in keys:
        return False
    if keys[0] in ("type", "object"):
        return "object" in keys
    return keys[0] in ("apiVersion", "kind") and "creationTimestamp" in keys and "uid" in keys


class Watch:
    """Takes the objects out of a watch's events, and remembers which of them were deleted."""

    def __init__(self, complaints: Complaints) -> None:
        self._complaints = complaints
        self._deleted: set[tuple[str, str]] = set()

    def unwrapped(self, numbered: Iterable[tuple[int, Raw]]) -> Iterator[tuple[int, Raw]]:
        """Yield each manifest, and in place of an event its object. Raises InputError."""
        for number, document in numbered:
            if is_watch_event(document):
                yield from ((number, manifest) for manifest in self._objects_of(document))
            else:
                yield number, document

    def _objects_of(self, event: Raw) -> Iterator[Raw]:
        if event["type"] == "ERROR":
            self._complaints.tell(as_warning(f"{self._complaints.name}: {WATCH_ERROR}"))
        if event["type"] in ("BOOKMARK", "ERROR"):
            return
        if not isinstance(content := event.get("object"), dict):
            raise found(describe(content), "an object with apiVersion and kind", "object")
        for _, manifest in flattened(content):
            if event["type"] == "DELETED":
                self._deleted.add(_identity(manifest))
            else:
                self._deleted.discard(_identity(manifest))
            yield manifest

    def was_deleted(self, manifest: Raw) -> bool:
        return bool(self._deleted) and _identity(manifest) in self._deleted


def _identity(manifest: Raw) -> tuple[str, str]:
    return key_of_manifest(manifest), text_at(manifest, "metadata", "uid")
