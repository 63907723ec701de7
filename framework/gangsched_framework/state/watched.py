"""Mappings of the engine that notice when a user's plugin changes them. Without such a plugin, they are plain dicts."""

from __future__ import annotations

from collections import UserDict
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any, Protocol

from gangsched_framework.objects import Node, Pod


class Watcher(Protocol):
    def before_change_of_amounts(self, amounts: WatchedAmounts) -> None: ...

    def before_change_of_pods(self) -> None: ...


WATCHER: ContextVar[Watcher | None] = ContextVar("watcher", default=None)
"""The guard of the user's plugin that is being called. The objects cannot name it, because engines share them."""


def _reporting(method: Callable[..., Any]) -> Any:
    def call(amounts: WatchedAmounts, /, *arguments: Any, **keywords: Any) -> Any:
        if (watcher := WATCHER.get()) is not None:
            watcher.before_change_of_amounts(amounts)
        return method(amounts, *arguments, **keywords)

    return call


class WatchedAmounts(dict[str, int]):
    """The extended resources of a pod or a node. A copy is a plain dict."""

    __slots__ = ()

    __setitem__, __delitem__ = _reporting(dict.__setitem__), _reporting(dict.__delitem__)
    pop, popitem, clear = _reporting(dict.pop), _reporting(dict.popitem), _reporting(dict.clear)
    update, setdefault, __ior__ = _reporting(dict.update), _reporting(dict.setdefault), _reporting(dict.__ior__)

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


def watch_amounts(obj: object) -> None:
    """Replace the extended resources of a pod or a node with equal ones that report their changes."""
    if isinstance(obj, Pod | Node):
        resources = obj.incoming.requested if isinstance(obj, Pod) else obj.allocatable
        if type(resources.scalars) is dict:
            object.__setattr__(resources, "scalars", WatchedAmounts(resources.scalars))


def _on_own_copy(method: Callable[..., Any]) -> Any:
    def call(pods: WatchedPods, *arguments: Any) -> Any:
        if not pods.is_copy:
            if (watcher := WATCHER.get()) is not None:
                watcher.before_change_of_pods()
            pods.data, pods.is_copy = pods.data.copy(), True
        return method(pods, *arguments)

    return call


class WatchedPods(UserDict[str, Pod]):
    """A view of the pods of a node or a group, which becomes a copy at its first change.

    A plugin may count a large group's pods in each Filter call, so a copy for each read would cost too much.
    """

    is_copy = False

    def __init__(self, pods: dict[str, Pod]) -> None:
        self.data = pods

    __setitem__, __delitem__ = _on_own_copy(UserDict.__setitem__), _on_own_copy(UserDict.__delitem__)
    __ior__, popitem = _on_own_copy(UserDict.__ior__), _on_own_copy(UserDict.popitem)

    def keys(self) -> Any:
        return self.data.keys()

    def values(self) -> Any:
        return self.data.values()

    def items(self) -> Any:
        return self.data.items()

    def copy(self) -> Any:
        return self.data.copy()

    __copy__ = copy

    def __or__(self, other: Any) -> Any:
        return {**self.data, **other}

    def __ror__(self, other: Any) -> Any:
        return {**other, **self.data}

    def __reversed__(self) -> Iterator[str]:
        return reversed(self.data)

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (self.data,)
