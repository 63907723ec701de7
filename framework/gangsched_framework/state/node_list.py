"""The copy of a list of nodes that a user's plugin gets from the snapshot."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from gangsched_framework.state.node_info import NodeInfo


def _changing(method: Callable[..., Any]) -> Any:
    def call(copy: NodeListCopy, *arguments: Any, **keywords: Any) -> Any:
        copy.original = None
        return method(copy, *arguments, **keywords)

    return call


class NodeListCopy(list[NodeInfo]):
    """A copy that knows whether it still equals its ``original``, which becomes None at the first change.

    A plugin may read the snapshot's nodes in each Filter call, so one copy serves until the plugin changes it.
    """

    original: Sequence[NodeInfo] | None = None

    sort, reverse, clear = _changing(list.sort), _changing(list.reverse), _changing(list.clear)
    append, extend, insert = _changing(list.append), _changing(list.extend), _changing(list.insert)
    pop, remove, __delitem__ = _changing(list.pop), _changing(list.remove), _changing(list.__delitem__)
    __setitem__, __iadd__ = _changing(list.__setitem__), _changing(list.__iadd__)
