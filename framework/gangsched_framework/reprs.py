"""The phrases that the short reprs of the engine and its objects share."""

from __future__ import annotations

from collections.abc import Collection, Sized
from typing import Protocol


class _Pod(Protocol):
    @property
    def node_name(self) -> str: ...


def counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"


def census(nodes: Sized, pods: Collection[_Pod]) -> str:
    """Describe a cluster's size, as in ``2 nodes, 3 of 5 pods bound``."""
    bound = sum(bool(pod.node_name) for pod in pods)
    return f"{counted(len(nodes), 'node')}, {bound} of {counted(len(pods), 'pod')} bound"
