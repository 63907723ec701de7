"""Keeps what a user's plugin does during a call from corrupting the cluster's state."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import islice
from typing import Any

from attrs import evolve

from gangsched_framework.infos import PodGroupInfo, PoppedPodGroupInfo
from gangsched_framework.objects import Group, Node, Pod
from gangsched_framework.placement import Placement
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.state.snapshot import Snapshot

_AUDITED_CALLS = 50
_AUDITED_OBJECTS = 32  # of each argument


class SideEffects:
    """Calls one method of a plugin, undoes what the call leaves in the snapshot, and warns about it.

    The first calls are also audited: the labels, annotations and resources of their objects are compared with copies.
    That costs more than a small plugin, so it goes on only for a method that has changed an object.
    """

    def __init__(self, method: str, snapshot: Snapshot, warn: Callable[[str], None]) -> None:
        self._method, self._snapshot, self._warn = method, snapshot, warn
        self._audits_left = _AUDITED_CALLS
        self.has_undone = False
        """Whether a call has left a change that had to be undone."""

    def call(self, function: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
        snapshot = self._snapshot
        copies = [(name, each, dict(each)) for name, each in self._mappings(arguments)] if self._audits_left else None
        outer_floor, placement = snapshot.floor, snapshot.placement
        snapshot.floor = mark = snapshot.mark()
        try:
            return function(*arguments)
        finally:
            snapshot.floor = outer_floor
            if snapshot.mark() != mark or snapshot.placement is not placement or snapshot.hit_floor:
                self._restore_snapshot(mark, placement)
            if copies is not None:
                self._audit(copies)

    def _restore_snapshot(self, mark: int, placement: Placement) -> None:
        snapshot = self._snapshot
        what = "left a change in the snapshot, which the engine undid"
        if snapshot.hit_floor:
            what = "tried to undo or commit the engine's own changes to the snapshot, which had no effect"
        self._warn(
            f"{self._method} {what}; in each call, begin with mark = snapshot.mark(), "
            "and end with snapshot.rollback(mark)"
        )
        snapshot.hit_floor, self.has_undone = False, True
        snapshot.rollback(mark)
        snapshot.enter(placement)

    def _audit(self, copies: Iterable[tuple[str, Any, dict[str, Any]]]) -> None:
        """Warn of each changed mapping. Resources are restored, but a plugin may rely on a label that it has set."""
        for name, mapping, copy in copies:
            if mapping == copy:
                continue
            effect = "other objects may share them, and the engine's caches miss the change"
            if name == "resources":
                mapping.clear()
                mapping.update(copy)
                effect, self.has_undone = "the engine undid that", True
            self._warn(f"{self._method} changed an object's {name} in place; {effect}; change a copy instead")
        if not self.has_undone:
            self._audits_left -= 1

    def _mappings(self, arguments: Iterable[object]) -> Iterator[tuple[str, Mapping[str, Any]]]:
        for argument in arguments:
            for obj in islice(self._objects_of(argument), None if self.has_undone else _AUDITED_OBJECTS):
                yield "labels", obj.labels
                yield "annotations", obj.annotations
                if isinstance(obj, Pod | Node):
                    yield "resources", (obj.incoming.requested if isinstance(obj, Pod) else obj.allocatable).scalars

    def _objects_of(self, argument: object) -> Iterator[Pod | Node | Group]:
        if type(argument) is Pod:  # not a subclass, which records the fields that are read
            yield argument
        elif isinstance(argument, NodeInfo):
            yield argument.node
        elif isinstance(argument, list):
            yield from (each.node for each in argument if isinstance(each, NodeInfo))
        elif isinstance(argument, Placement):
            infos = self._snapshot.table.infos
            yield from (infos[row].node for row in argument.rows or range(len(infos)) if row < len(infos))
        elif isinstance(argument, PoppedPodGroupInfo):
            yield from self._objects_of(argument.tree)
        elif isinstance(argument, PodGroupInfo):
            for info in argument.walk():
                yield info.group
                yield from self._snapshot.forest.pods(info.key).values()


def own_copy(argument: object) -> object:
    """Return a copy of an argument that is a container of the engine, so that the plugin may sort or change it."""
    if isinstance(argument, list | dict):
        return argument.copy()
    if isinstance(argument, PoppedPodGroupInfo):
        return evolve(argument, leaves={leaf: pods.copy() for leaf, pods in argument.leaves.items()})
    return argument
