"""Lists and watches resources, and turns both into one stream of changes (client-go's reflector)."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from functools import partial
from typing import NamedTuple

from gangsched.live.client import ApiError, Client, Manifest
from gangsched.live.inbox import Inbox
from gangsched.live.redact import redacted
from gangsched.live.resources import WATCHED, Key, Ref, Resource, collection_path

Tell = Callable[[str], None]
"""Takes a line for stderr."""

_FIRST_PAUSE, _LONGEST_PAUSE, _PAUSE_WHEN_ABSENT = 0.25, 5.0, 30.0
_GROUP_APIS = [api for resource in WATCHED if resource.kind == "PodGroup" for api in resource.api_versions]


class Change(NamedTuple):
    """``manifest`` is None for a deletion. An object is always deleted before another one takes its name."""

    ref: Ref
    manifest: Manifest | None


class Reflector:
    """Follows one resource."""

    def __init__(self, client: Client, resource: Resource) -> None:
        self._client, self.resource = client, resource
        self._params = {"fieldSelector": resource.field_selector} if resource.field_selector else {}
        self._path = self._version = ""
        self._known: dict[Key, Ref] = {}

    def relist(self) -> list[Change]:
        """What changed since the last event, deletions first, then by age. Raises ApiError."""
        items = sorted(self._items(), key=lambda item: item["metadata"].get("creationTimestamp") or "")
        listed = [Change(Ref.of(item), item) for item in items]
        old, self._known = self._known, {ref.key: ref for ref, _ in listed}
        uids = {ref.uid for ref, _ in listed}
        gone = [Change(ref, None) for ref in old.values() if ref.uid not in uids]
        return gone + [change for change in listed if old.get(change.ref.key) != change.ref]

    def _items(self) -> list[Manifest]:
        def keep(api_version: str, item: Manifest) -> Manifest:  # the items of a list have no kind
            return redacted({"apiVersion": api_version, "kind": self.resource.kind, **item})

        for api_version in self.resource.api_versions:
            path = collection_path(api_version, self.resource.plural)
            try:
                items, self._version = self._client.items(path, partial(keep, api_version), **self._params)
            except ApiError as error:
                # Authorization comes first, so an API that the server lacks may be answered with 403 too.
                if error.code != 404 and (error.code != 403 or self._is_served(api_version)):
                    raise
            else:
                self._path = path
                return items
        raise ApiError(f"{self._client.name}: the server has no {self.resource}", 404)

    def _is_served(self, api_version: str) -> bool:
        try:
            served = self._client.get(collection_path(api_version, "").removesuffix("/"))
        except ApiError as error:
            return error.code != 404
        return any(each["name"] == self.resource.plural for each in served.get("resources", ()))

    def watch(self) -> Iterator[list[Change]]:
        """One watch from the last version seen, after a new list if that version has expired. Raises ApiError."""
        if not self._version:
            yield self.relist()
        try:
            for event, manifest in self._client.watch(self._path, self._version, **self._params):
                self._version = manifest["metadata"]["resourceVersion"]
                if event == "BOOKMARK":
                    continue
                ref = Ref.of(manifest)
                if event == "DELETED":
                    self._known.pop(ref.key, None)
                else:
                    self._known[ref.key] = ref
                yield [Change(ref, None if event == "DELETED" else redacted(manifest))]
        except ApiError as error:
            if error.code not in (0, 429):  # 410 above all; also a version that a restored server has not reached
                self._version = ""
            if error.code != 410:
                raise

    def follow(self, deliver: Callable[[list[Change]], None], stop: threading.Event, tell: Tell) -> None:
        """Watch until ``stop``. A resource that is absent or forbidden is picked up once it can be read."""
        pause, told = _FIRST_PAUSE, False
        with closing(self._client):
            while not stop.is_set():
                began, asked = time.monotonic(), 0
                try:
                    for changes in self.watch():
                        if stop.is_set():
                            return
                        deliver(changes)
                except ApiError as error:
                    asked = error.retry_after
                    # One warning for nodes and one for pods are enough when the whole server is away.
                    if self._path and not told and (self.resource.required or not error.transient):
                        tell(f"warning: the watch of {self.resource} broke and is retried: {error}")
                        told = True
                if time.monotonic() - began > _PAUSE_WHEN_ABSENT:
                    pause, told = _FIRST_PAUSE, False
                stop.wait(max(pause, asked))
                pause = min(2 * pause, _LONGEST_PAUSE if self._path else _PAUSE_WHEN_ABSENT)


class Informer:
    """Follows several resources."""

    def __init__(self, client: Client, resources: Sequence[Resource], tell: Tell) -> None:
        self._reflectors = [Reflector(client, resource) for resource in resources]
        self._tell = tell
        self._stop = threading.Event()
        self._groups: dict[Key, dict[str, Change]] = {}

    def listed(self) -> Iterator[Change]:
        """Every object. Raises ApiError, unless an optional resource is absent or forbidden."""
        forbidden = []
        for reflector in self._reflectors:
            try:
                yield from self._one_group_a_name(reflector.relist())
            except ApiError as error:
                if reflector.resource.required or error.code not in (403, 404):
                    raise
                if error.code == 403:
                    forbidden.append(str(reflector.resource))
        if forbidden:
            names = ", ".join(forbidden)
            self._tell(f"warning: forbidden to list {names}; they count as absent (deploy/rbac.yaml has the role)")

    def start(self, inbox: Inbox, handle: Callable[[Change], None]) -> None:
        """Watch from where ``listed`` ended. ``handle`` runs in the inbox's thread; a new list reaches it whole."""

        def deliver(changes: list[Change]) -> None:
            for change in self._one_group_a_name(changes):
                handle(change)

        for reflector in self._reflectors:
            inbox.spawn(partial(reflector.follow, partial(inbox.post, deliver), self._stop, self._tell))

    def close(self) -> None:
        """Each thread ends with its next event or the end of its watch."""
        self._stop.set()

    def _one_group_a_name(self, changes: Iterable[Change]) -> Iterator[Change]:
        """The engine knows a PodGroup by its name alone, so only that of the preferred API is passed on."""
        for change in changes:
            ref = change.ref
            if ref.kind != "PodGroup":
                yield change
                continue
            by_api = self._groups.pop(ref.key, {})
            before = _preferred(by_api)
            by_api = {api: each for api, each in by_api.items() if each.ref.uid != ref.uid}
            if change.manifest is not None:
                by_api[ref.api_version] = change
            after = _preferred(by_api)
            if before is not None and (after is None or after.ref.uid != before.ref.uid):
                yield Change(before.ref, None)
            if after is not None:
                self._groups[ref.key] = by_api
                if after is not before:
                    yield after


def _preferred(by_api: dict[str, Change]) -> Change | None:
    return next((by_api[api] for api in _GROUP_APIS if api in by_api), None)
