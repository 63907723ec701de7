"""Follows several resources, and knows which of them are out of date."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial

from gangsched.live.client.api import ApiError, Client
from gangsched.live.client.inbox import Inbox
from gangsched.live.client.pacing import backoff
from gangsched.live.client.reflector import Change, Reflector, UnknownVersion
from gangsched.live.client.replica_groups import ReplicaGroups
from gangsched.live.client.resources import WATCHED, Key, Resource
from gangsched.notes import Tell, as_warning

_PAUSE_WHEN_ABSENT = 30.0
_GROUP_APIS = [api for resource in WATCHED if resource.kind == "PodGroup" for api in resource.api_versions]


class Informer:
    def __init__(self, client: Client, resources: Sequence[Resource], tell: Tell) -> None:
        self._reflectors = [Reflector(client, resource) for resource in resources]
        self._tell = tell
        self._stop = threading.Event()
        self._groups: dict[Key, dict[str, Change]] = {}
        self._replica_groups = ReplicaGroups()
        self._unknown_versions: dict[Resource, str] = {}
        self._broken: dict[Reflector, ApiError] = {}
        self._lock = threading.Lock()

    def stale(self) -> list[Resource]:
        """The resources whose watch is new or broken. Any thread may call this.

        A resource stays listed until the handler has received the events that it missed.
        """
        with self._lock:
            return [reflector.resource for reflector in self._broken]

    def unknown_versions(self) -> dict[Resource, str]:
        """A message for each resource that the server has only in a version that we do not read."""
        unread = (each.resource for each in self._reflectors if not each.path)
        return {each: self._unknown_versions[each] for each in unread if each in self._unknown_versions}

    def listed(self, unless_absent: Sequence[str] = ()) -> Iterator[Change]:
        """List every object. Raises ApiError, unless the failure is an optional resource that is absent or forbidden.

        The kinds in ``unless_absent`` are required if the server has them.
        """
        forbidden: dict[str, list[str]] = {}  # by what follows from it
        for reflector in self._reflectors:
            try:
                yield from self._translated(reflector.relist())
            except ApiError as error:
                if reflector.resource.if_unread and error.code not in (0, 401, 403, 404):
                    self._tell(as_warning(f"cannot list {reflector.resource}: {error}; {reflector.resource.if_unread}"))
                    continue
                unreadable = error.code == 403 or isinstance(error, UnknownVersion)
                if reflector.resource.required or error.code not in (403, 404):
                    raise
                if unreadable and reflector.resource.kind in unless_absent:
                    raise
                self._warn_of_version(reflector.resource, error)
                if error.code == 403:
                    consequence = reflector.resource.if_unread or "they count as absent"
                    forbidden.setdefault(consequence, []).append(str(reflector.resource))
        for consequence, resources in forbidden.items():
            names = ", ".join(resources)
            self._tell(
                as_warning(
                    f"gangsched is forbidden to list {names};"
                    f" {consequence} (deploy/rbac.yaml has the role that allows it)"
                )
            )

    def start(self, inbox: Inbox, handle: Callable[[Change], None]) -> None:
        """Watch from where ``listed`` ended. ``handle`` runs in the inbox's thread, and gets a relist as one batch.

        Listing a large cluster takes minutes, so every resource begins stale.
        """

        def deliver(changes: list[Change]) -> None:
            for change in self._translated(changes):
                handle(change)

        self._broken = {each: ApiError("not watched yet") for each in self._reflectors if each.path}
        for reflector in self._reflectors:
            inbox.spawn(partial(self._follow, reflector, inbox, deliver))

    def _follow(self, reflector: Reflector, inbox: Inbox, deliver: Callable[[list[Change]], None]) -> None:
        """Watch one resource until ``close``. If it is absent or forbidden, keep trying until it can be read."""
        broken = self._broken.get(reflector)
        failures = 0
        while not self._stop.is_set():
            try:
                for changes in reflector.catch_up() if broken or not reflector.path else reflector.watch():
                    if self._stop.is_set():
                        return
                    inbox.post(deliver, changes)
            except ApiError as error:
                failures += 1
                self._warn_of_version(reflector.resource, error)
                if reflector.path and not self._stop.is_set():
                    with self._lock:
                        broken = self._broken[reflector] = error
                    if failures.bit_count() == 1 and (error.code != 410 or failures > 1):
                        self._tell(as_warning(f"the watch of {reflector.resource} broke and is retried: {error}"))
                # The role of an earlier release may list workloads but not watch them. Each retry then lists them all.
                is_lasting = not reflector.path or (error.code == 403 and reflector.resource.if_unread)
                pause = backoff(failures + 3, _PAUSE_WHEN_ABSENT) if is_lasting else backoff(failures)
                self._stop.wait(error.retry_after + pause)
            else:
                if broken is None:
                    failures = 0
                else:
                    inbox.post(self._caught_up, reflector, broken)
                    broken = None

    def _caught_up(self, reflector: Reflector, broken: ApiError) -> None:
        with self._lock:
            if self._broken.get(reflector) is broken:  # otherwise the watch has broken again since
                del self._broken[reflector]

    def close(self) -> None:
        """Ask the threads to stop. Each ends at its next event, or when its watch ends."""
        self._stop.set()

    def _warn_of_version(self, resource: Resource, error: ApiError) -> None:
        if isinstance(error, UnknownVersion) and resource not in self._unknown_versions:
            self._unknown_versions[resource] = str(error)
            self._tell(as_warning(f"{error}, so gangsched treats the cluster as having no {resource.plural}"))

    def _translated(self, changes: Iterable[Change]) -> Iterator[Change]:
        return self._one_group_a_name(self._replica_groups.translate(changes))

    def _one_group_a_name(self, changes: Iterable[Change]) -> Iterator[Change]:
        """If several APIs have a PodGroup of one name, pass on only the preferred one.

        The engine keys groups by name.
        """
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
