"""Holds what the builder's page draws: pods, groups, nodes and the scheduling queue.

That state is the *board*. Each step that the page shows is a set of changes to the board.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from gangsched.builder import limits
from gangsched.why.wording import listed

Item = dict[str, Any]


class Board:
    """The page's ``items``, by key.

    The ``parent`` of a pod or group is the key of its group. Items are replaced, never changed in place.
    """

    def __init__(self) -> None:
        self.items: dict[str, Item] = {}
        self.steps: list[Item] = []
        self.moment: Item = {"stage": 1, "cycle": 1, "seconds": 0}
        self._changes: dict[str, Item] = {}

    def update(self, key: str, **fields: Any) -> None:
        item = self.items.get(key, {})
        if changed := {name: value for name, value in fields.items() if item.get(name) != value}:
            self.items[key] = item | changed
            self._changes.setdefault(key, {}).update(changed)

    def step(self, phase: str, title: str, detail: str = "", focus: Iterable[str] = ()) -> None:
        """End a step. It shows all updates since the previous one, and highlights the items in ``focus``."""
        limits.require_at_most(len(self.steps) + 1, limits.MAX_STEPS, "steps")
        texts = {"phase": phase, "title": title, "detail": detail}
        self.steps.append({**self.moment, **texts, "focus": list(focus), "changes": self._changes})
        self._changes = {}

    def subtree(self, key: str) -> list[str]:
        """``key`` and the groups and pods below it, level by level. Parents may form a cycle."""
        keys, level = [], [key]
        while level:
            keys += level
            parents = set(level)
            level = [child for child, item in self.items.items() if item.get("parent") in parents and child != key]
        return keys

    def pods(self, below: str, *states: str) -> list[str]:
        """The pods at or below a key that are in one of ``states``."""
        return [key for key in self.subtree(below) if key.startswith("pod/") and self.items[key]["state"] in states]


def names(*keys: str) -> str:
    """The names in some keys, for a sentence."""
    return listed((key.rpartition("/")[2] for key in keys), 4)
