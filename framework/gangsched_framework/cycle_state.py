"""Key-value stores a plugin may use inside one cycle: for a pod, a placement and a whole tree."""

from __future__ import annotations

import re
from contextlib import suppress
from typing import Any, Protocol

from gangsched_framework.saved_state import IfStorable, State, detached


class StateData(Protocol):
    """A value that a plugin stores. It can clone itself, so that nominated pods can be tried on a copy."""

    def clone(self) -> StateData: ...


class _Store:
    __slots__ = ("_data",)

    _data: dict[str, Any]  # each subclass creates it directly, for speed: every cycle builds several states

    def read(self, key: str) -> Any:
        """Return the value under ``key``, or None."""
        return self._data.get(key)

    def write(self, key: str, value: Any) -> None:
        """Store ``value`` under ``key``. All plugins share the store, so start the key with your plugin's name."""
        self._data[key] = value

    def delete(self, key: str) -> None:
        """Remove ``key``, if it is there."""
        self._data.pop(key, None)


class PodGroupCycleState(_Store):
    """A key-value store for one attempt of one group. ``parent`` is the enclosing group's placement state, if any."""

    __slots__ = ("parent",)

    def __init__(self, parent: PlacementCycleState | None = None) -> None:
        self._data = {}
        self.parent = parent


class PlacementCycleState(_Store):
    """A key-value store for one candidate placement of a group. Other placements do not see its values."""

    __slots__ = ("group",)

    def __init__(self, group: PodGroupCycleState) -> None:
        self._data = {}
        self.group = group


_OF_NODE_SEARCH = re.compile(r"^Pre(Filter|Score)|/(filter|score)$")
_NEVER_COPIED: set[str] = set()
_NOBODY: frozenset[str] = frozenset()


def search_key(key: str) -> str:
    """Declare that a built-in plugin uses ``key`` only while a pod's node is chosen, and return the key.

    A copy of the engine leaves such a value out, because it may refer to this engine's nodes and caches.
    """
    _NEVER_COPIED.add(key)
    return key


def _copied(value: Any) -> Any:
    return value.clone() if hasattr(value, "clone") else detached(value)


class CycleState(_Store):
    """A key-value store that lasts for one attempt of one pod. Use it to pass data from PreFilter to Filter.

    ``skip_filter`` and ``skip_score`` name the plugins that returned Skip. ``prepared`` is True once PreFilter has run.
    """

    __slots__ = ("placement", "prepared", "skip_filter", "skip_score")

    def __init__(self, placement: PlacementCycleState | None = None) -> None:
        self._data = {}
        self.placement = placement
        self.prepared = False
        self.skip_filter = self.skip_score = _NOBODY

    def export_state(self) -> State:
        """Copy the stored values, because Unreserve may still read them.

        What a user's PreFilter or PreScore has stored is usually not read again. So if it cannot be copied or saved, it
        is left out, and does not fail the copy.
        """
        exported: State = {}
        for key, value in self._data.items():
            if not _OF_NODE_SEARCH.search(key):
                exported[key] = _copied(value)
            elif key not in _NEVER_COPIED:
                with suppress(Exception):
                    exported[key] = IfStorable(_copied(value))
        return exported

    def restore_state(self, state: State) -> None:
        self._data = {key: each.value if isinstance(each, IfStorable) else each for key, each in state.items()}

    def clone(self) -> CycleState:
        """Return a copy of the store. Values that have a ``clone`` method are cloned; others are shared."""
        copy = CycleState(self.placement)
        copy._data = {k: v.clone() if hasattr(v, "clone") else v for k, v in self._data.items()}
        copy.prepared, copy.skip_filter, copy.skip_score = self.prepared, self.skip_filter, self.skip_score
        return copy
