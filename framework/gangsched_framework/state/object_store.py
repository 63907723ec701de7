"""Volumes, devices, claims and plugins' custom objects by kind, with assumed writes (upstream's assume cache)."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Mapping, Sequence
from typing import Any, get_args

from gangsched_framework.claims.devices import DeviceObject
from gangsched_framework.claims.stored import Stored
from gangsched_framework.claims.volumes import VolumeObject
from gangsched_framework.claims.writes import ClaimWrite, Target
from gangsched_framework.custom_objects import CustomKind, CustomObject
from gangsched_framework.saved_state import State
from gangsched_framework.state.change_log import ChangeLog

StoredKind = type[Any] | CustomKind

_MAX_LOGGED = 1 << 16


def kind_in_store(obj: Stored) -> StoredKind:
    """Return the kind under which the store keeps the object."""
    return CustomKind(obj.api_version, obj.kind) if isinstance(obj, CustomObject) else type(obj)


class BasicLister[Listed]:
    """The current pods, nodes or PriorityClasses."""

    def __init__(self, objects: Mapping[str, Listed]) -> None:
        self._objects = objects

    def get(self, key: str) -> Listed | None:
        """Return the object, or None. ``key`` is ``namespace/name``, or the name of a cluster-wide object."""
        return self._objects.get(key)

    def all(self) -> Collection[Listed]:
        """Return every object of the kind."""
        return self._objects.values()


class Lister[T: Stored]:
    """Reads the objects of one kind, including the changes that the scheduler has assumed.

    Collections have no defined order.
    """

    def __init__(self) -> None:
        self.version = 0
        """Changes whenever an object does."""
        self._objects: dict[str, T] = {}
        self._index: dict[Hashable, dict[str, T]] = {}
        self.index_keys: Collection[Hashable] = self._index.keys()
        self.index_log = ChangeLog[Hashable]()
        """The index keys of the objects that changed."""

    def get(self, key: str) -> T | None:
        """Return the object, or None. ``key`` is ``namespace/name``, or the name of a cluster-wide object."""
        return self._objects.get(key)

    def all(self) -> Collection[T]:
        return self._objects.values()

    def indexed(self, key: Hashable) -> Collection[T]:
        """Return the objects that have ``key`` among their ``index_keys()``."""
        return self._index[key].values() if key in self._index else ()

    def _show(self, key: str, new: T | None) -> None:
        self.version += 1
        if len(self.index_log.entries) > _MAX_LOGGED:
            self.index_log.restart()
        if (old := self._objects.pop(key, None)) is not None:
            for each in dict.fromkeys(old.index_keys()):
                self.index_log.entries.append(each)
                del self._index[each][key]
                if not self._index[each]:
                    del self._index[each]
        if new is not None:
            self._objects[key] = new
            for each in new.index_keys():
                self.index_log.entries.append(each)
                self._index.setdefault(each, {})[key] = new


class ObjectStore:
    """A write stays assumed until its pod is forgotten, or an update of its target shows or contradicts it."""

    def __init__(self) -> None:
        self.version = 0
        """Counts the changes that the host delivered. Assumed writes do not count."""
        built_in = get_args(VolumeObject | DeviceObject)
        self._listers: dict[StoredKind, Lister[Any]] = {kind: Lister() for kind in built_in}
        self._delivered: dict[tuple[StoredKind, str], Any] = {}
        self._by_pod: dict[str, dict[Target, ClaimWrite]] = {}
        self._by_target: dict[Target, dict[str, ClaimWrite]] = {}

    def __bool__(self) -> bool:
        return bool(self._delivered)

    def lister[T: Stored](self, kind: type[T] | CustomKind) -> Lister[T]:
        if kind not in self._listers and isinstance(kind, CustomKind):
            self._listers[kind] = Lister()
        return self._listers[kind]

    def custom_objects(self) -> list[CustomObject]:
        """Return the objects of all custom kinds."""
        return [obj for kind, lister in self._listers.items() if isinstance(kind, CustomKind) for obj in lister.all()]

    def delivered[T: Stored](self, kind: type[T] | CustomKind, key: str) -> T | None:
        """The object as the host last delivered it, without assumed writes."""
        return self._delivered.get((kind, key))

    def set(self, target: tuple[Any, str], new: Any) -> None:
        """An object is added or updated; with None it is deleted."""
        self.version += 1
        if new is None:
            del self._delivered[target]
        else:
            self._delivered[target] = new
        for uid, write in list(self._by_target.get(target, {}).items()):
            if new is None or write.applied(new) is new:
                self._drop(uid, target)
        self._refresh(target)

    def assume(self, pod_uid: str, writes: Sequence[ClaimWrite]) -> None:
        for write in writes:
            kind, key = target = write.target
            self._by_pod.setdefault(pod_uid, {})[target] = self._by_target.setdefault(target, {})[pod_uid] = write
            lister = self._listers[kind]
            lister._show(key, write.applied(lister._objects[key]))

    def assumed(self, pod_uid: str) -> tuple[ClaimWrite, ...]:
        return tuple(self._by_pod[pod_uid].values()) if pod_uid in self._by_pod else ()

    def forget(self, pod_uid: str) -> None:
        """Revert the pod's assumed writes, if it has any."""
        for write in self.assumed(pod_uid):
            self._drop(pod_uid, write.target)
            self._refresh(write.target)

    def _drop(self, pod_uid: str, target: Target) -> None:
        del self._by_pod[pod_uid][target], self._by_target[target][pod_uid]
        if not self._by_pod[pod_uid]:
            del self._by_pod[pod_uid]
        if not self._by_target[target]:
            del self._by_target[target]

    def _refresh(self, target: Target) -> None:
        shown: Any = self._delivered.get(target)
        for write in self._by_target.get(target, {}).values():
            shown = write.applied(shown)
        self.lister(target[0])._show(target[1], shown)

    def export_state(self) -> State:
        return {"objects": list(self._delivered.values()), "assumed": {uid: self.assumed(uid) for uid in self._by_pod}}

    def restore_state(self, state: State) -> None:
        for obj in state.get("objects", ()):
            self.set((kind_in_store(obj), obj.key), obj)
        for uid, writes in state.get("assumed", {}).items():
            self.assume(uid, writes)
