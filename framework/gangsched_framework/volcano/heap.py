"""The binary heap of Volcano's PriorityQueue."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from operator import lt
from typing import Any


class Heap[T]:
    """Sifts exactly as Go's container/heap does.

    ``heapq`` would do for a total order. Hierarchical queue orders are not transitive, and shares change while items
    wait, so the order of the comparisons decides which item comes next.
    """

    def __init__(self, items: Iterable[T], less: Callable[[Any, Any], bool] = lt) -> None:
        self.items: list[T] = []
        self._less = less
        for item in items:
            self.push(item)

    def __bool__(self) -> bool:
        return bool(self.items)

    def push(self, item: T) -> None:
        items, at = self.items, len(self.items)
        items.append(item)
        while at and self._less(item, items[parent := (at - 1) // 2]):
            items[at], at = items[parent], parent
        items[at] = item

    def pop(self) -> T:
        items, less = self.items, self._less
        first, last = items[0], items.pop()
        at, size = 0, len(items)
        while (child := 2 * at + 1) < size:
            if child + 1 < size and less(items[child + 1], items[child]):
                child += 1
            if not less(items[child], last):
                break
            items[at], at = items[child], child
        if items:
            items[at] = last
        return first
