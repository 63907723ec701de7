"""Mappings of the engine that notice when a user's plugin changes them. Without such a plugin, they are plain dicts."""

from __future__ import annotations

from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, Protocol

from gangsched_framework.objects import Node, Pod


class Watcher(Protocol):
    def before_change_of_amounts(self, amounts: WatchedAmounts) -> None: ...

    def before_change_of_pods(self) -> None: ...

    def before_step(self, statement: Any) -> None: ...


WATCHER: ContextVar[Watcher | None] = ContextVar("watcher", default=None)
"""The guard of the user's plugin that is being called. The objects cannot name it, because engines share them."""


def reporting(method: Callable[..., Any]) -> Any:
    """Wrap a method of a container, so that it first calls the container's ``before_change``."""

    def call(watched: Any, /, *arguments: Any, **keywords: Any) -> Any:
        watched.before_change(WATCHER.get())
        return method(watched, *arguments, **keywords)

    return call


class WatchedDict[Value](dict[str, Value]):
    """A dict that can report its changes. A copy is a plain dict."""

    __slots__ = ()

    __setitem__, __delitem__ = reporting(dict.__setitem__), reporting(dict.__delitem__)
    pop, popitem, clear = reporting(dict.pop), reporting(dict.popitem), reporting(dict.clear)
    update, setdefault, __ior__ = reporting(dict.update), reporting(dict.setdefault), reporting(dict.__ior__)

    def before_change(self, watcher: Watcher | None) -> None:
        """React to a change that is about to happen. ``watcher`` is None outside a plugin's call."""

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


class WatchedAmounts(WatchedDict[int]):
    """The extended resources of a pod or a node."""

    __slots__ = ()

    def before_change(self, watcher: Watcher | None) -> None:
        if watcher is not None:
            watcher.before_change_of_amounts(self)


def watch_amounts(obj: object) -> None:
    """Replace the extended resources of a pod or a node with equal ones that report their changes."""
    if isinstance(obj, Pod | Node):
        resources = obj.incoming.requested if isinstance(obj, Pod) else obj.allocatable
        if type(resources.scalars) is dict:
            object.__setattr__(resources, "scalars", WatchedAmounts(resources.scalars))


class WatchedPods(WatchedDict[Pod]):
    """The plugins' copy of the pods of a node or a group. It follows the engine's pods until a plugin changes it.

    The next read then gets a new copy, even in the same call, because the engine's own code may be the reader.
    """

    follows_engine = False

    def before_change(self, watcher: Watcher | None) -> None:
        if watcher is not None and self.follows_engine:
            watcher.before_change_of_pods()
        self.follows_engine = False

    def pop(self, key: str, *default: Any) -> Any:
        """Remove a pod. A missing key is no error if this is the copy's first change.

        ``node.pods[key] = pod`` and a later ``del node.pods[key]`` reach different copies, and must not stop the run.
        """
        if self.follows_engine and not default:
            return super().pop(key, None)
        return super().pop(key, *default)

    def __delitem__(self, key: str) -> None:
        self.pop(key)


class MirroredPods(WatchedDict[Pod]):
    """The engine's own pods of a node or a group, once a plugin has read them. Each change also goes to its copy.

    A plugin may count a large group's pods in each Filter call, so a copy for each read would cost too much. A view
    would not be a dict, which ``json`` and pandas need.
    """

    _copy = WatchedPods()

    def for_plugins(self) -> WatchedPods:
        if not self._copy.follows_engine:
            self._copy = WatchedPods(self)
            self._copy.follows_engine = True
        return self._copy

    def __setitem__(self, key: str, pod: Pod) -> None:
        dict.__setitem__(self, key, pod)
        if self._copy.follows_engine:
            dict.__setitem__(self._copy, key, pod)

    def pop(self, key: str, *default: Any) -> Any:
        if self._copy.follows_engine:
            dict.pop(self._copy, key, None)
        return dict.pop(self, key, *default)

    def before_change(self, watcher: Watcher | None) -> None:
        """Stop updating the copy, so that the next read makes a new one. Assignment and ``pop`` do not call this."""
        self._copy.follows_engine = False
