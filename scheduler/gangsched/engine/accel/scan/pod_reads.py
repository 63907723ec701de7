"""Finds out which fields of a pod a stateless plugin reads, so that pods which agree on them share its answers.

A stateless plugin may read any field. But most read only the requests, while the pods of two jobs nearly always differ
in their group, labels or creation time. So the plugin gets a copy of the pod that records each field when it is read.
A function without state that has read only some fields of one pod does the same for any pod that agrees on them.
"""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from typing import Any

from attrs import astuple, fields_dict

from gangsched_framework.cycle_state import CycleState
from gangsched_framework.objects import Pod, PodStatus

_NAMES = ("name", "uid", "key")
"""The declaration promises that no answer depends on these fields."""
_FIELDS = tuple(name for name in fields_dict(Pod) if name not in _NAMES)


class PodReads:
    """What one plugin has read of any pod so far.

    ``writes_state`` is True once it has changed the cycle state. Its answers are then not cached, because a later call
    may expect to find what the earlier one wrote.

    A plugin that ``prepares`` with a PreFilter or PreScore counts as reading every field. Those methods get the real
    pod, and may pass what they read to Filter or Score in an attribute of the plugin.
    """

    def __init__(self, *, prepares: bool) -> None:
        self.fields: tuple[str, ...] = _FIELDS if prepares else ()
        self.writes_state = False

    def signature(self, pod: Pod) -> Hashable:
        """Return a key that is equal for pods that agree on ``fields``, or None if no answer may be cached.

        The key includes the names of the fields. So whatever was cached before the plugin read one more field is never
        found again.
        """
        if self.writes_state:
            return None
        return self.fields, *[_hashable(getattr(pod, name)) for name in self.fields]

    def watched(self, state: CycleState, pod: Pod) -> tuple[CycleState, Pod]:
        """Return the state and the pod to pass to the plugin."""
        watched_pod = object.__new__(_WatchedPod)
        object.__setattr__(watched_pod, "_watch", (pod, self))
        return _WatchedState(state, self), watched_pod


class _WatchedPod(Pod):
    """A Pod whose slots start empty. Python calls ``__getattr__`` for an empty slot, which records and fills it."""

    __slots__ = ("_watch",)
    _watch: tuple[Pod, PodReads]

    def __getattr__(self, name: str) -> Any:
        if name not in _FIELDS and name not in _NAMES:
            raise AttributeError(f"'Pod' object has no attribute '{name}'")
        pod, reads = self._watch
        if name not in _NAMES and name not in reads.fields:
            reads.fields += (name,)
        object.__setattr__(self, name, getattr(pod, name))
        return getattr(pod, name)


class _WatchedState(CycleState):
    """A view of a cycle state. Reading it counts as reading the whole pod, from which PreFilter may have filled it."""

    __slots__ = ("_reads", "_state")

    def __init__(self, state: CycleState, reads: PodReads) -> None:  # pyright: ignore[reportMissingSuperCall]
        self._state = state
        self._reads = reads

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):
            raise AttributeError(name)
        self._reads.fields = _FIELDS
        return getattr(self._state, name)

    def write(self, key: str, value: Any) -> None:
        self._reads.writes_state = True
        self._state.write(key, value)


def _hashable(value: object) -> Hashable:
    """Return a field's value as part of a key. A PodSpec stays as it is, and is compared by identity."""
    if isinstance(value, PodStatus):
        return _hashable(astuple(value, recurse=False))
    if isinstance(value, tuple | list):
        return tuple(map(_hashable, value))
    if isinstance(value, Mapping):
        return tuple([(key, _hashable(inner)) for key, inner in value.items()])
    return value
