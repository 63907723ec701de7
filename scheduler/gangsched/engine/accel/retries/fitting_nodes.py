"""Counts for many requests at once how many nodes could hold each. A change costs only the nodes that it touches."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gangsched_framework.backfill import Request
from gangsched_framework.columns import Mask

Numbers = NDArray[np.int64]
Amounts = Callable[[str], NDArray[np.int64]]
"""Returns how much of a resource each node has for a pod."""

_NOT_ASKED = np.iinfo(np.int64).min
"""Unlike 0, this also fits a node that is overcommitted."""
_MOST = np.iinfo(np.int64).max


class FittingNodes:
    """The counts by the caller's number for each request. The set of nodes must not change.

    A number that was never added has no nodes.
    """

    def __init__(self, node_count: int) -> None:
        self._resources: list[str] = []
        self._requests = np.zeros((0, 0), np.int64)  # by number and resource
        self._seen = np.zeros((0, node_count), np.int64)  # by resource and node, the amounts that were counted
        self._masks = np.zeros((1, node_count), np.bool_)
        self._lines = {self._masks[0].tobytes(): 0}  # the line of each mask, since most requests share theirs
        self._line_of = np.zeros(0, np.int64)  # by number
        self._counts = np.zeros(0, np.int64)  # by number
        self._sizes = np.zeros(0, np.int64)  # by number

    def make_room_for(self, number: int) -> None:
        """Let ``counts`` answer for this number."""
        self._counts = _long_enough(self._counts, number, 0)
        self._sizes = _long_enough(self._sizes, number, 0)
        self._line_of = _long_enough(self._line_of, number, 0)
        self._requests = _long_enough(self._requests, number, _NOT_ASKED)

    def add(self, number: int, request: Request, nodes: Mask, amounts: Amounts) -> None:
        """Count those of the ``nodes`` that could hold the request. ``follow`` must have seen these ``amounts``."""
        self.make_room_for(number)
        for resource, amount in request:
            if resource not in self._resources:
                self._resources.append(resource)
                self._requests = np.pad(self._requests, ((0, 0), (0, 1)), constant_values=_NOT_ASKED)
                self._seen = np.vstack([self._seen, amounts(resource)])
            self._requests[number, self._resources.index(resource)] = min(amount, _MOST)
        fits = nodes & (self._requests[number, :, None] <= self._seen).all(axis=0)
        line = self._lines.setdefault(nodes.tobytes(), len(self._lines))
        self._masks = _long_enough(self._masks, line, False)
        self._masks[line] = nodes
        self._line_of[number] = line
        self._sizes[number] = np.count_nonzero(nodes)
        self._counts[number] = np.count_nonzero(fits)

    def follow(self, amounts: Amounts) -> None:
        """Count again on the nodes whose amounts have changed."""
        if not self._resources:
            return
        before = self._seen
        self._seen = np.array([amounts(resource) for resource in self._resources])
        rows = (self._seen != before).any(axis=0).nonzero()[0]
        if len(rows):
            allowed = self._masks[:, rows][self._line_of]
            self._counts += self._count(allowed, self._seen[:, rows]) - self._count(allowed, before[:, rows])

    def counts(self, numbers: Numbers) -> Numbers:
        """Return for each of the requests how many nodes could hold it."""
        return self._counts[numbers]

    def sizes(self, numbers: Numbers) -> Numbers:
        """Return for each of the requests how many nodes it was added with."""
        return self._sizes[numbers]

    def _count(self, allowed: Mask, amounts: Numbers) -> Numbers:
        """Return by number how many of some nodes could hold the request. Both arrays have a column for each node."""
        fits = (self._requests[:, :, None] <= amounts).all(axis=1)
        counts: Numbers = (fits & allowed).sum(axis=1)
        return counts


def _long_enough(array: NDArray[Any], index: int, filler: object) -> NDArray[Any]:
    """Return the array, or a longer copy that has this index. Doubling keeps a run of additions linear."""
    if index < len(array):
        return array
    longer = np.full((2 * index + 1, *array.shape[1:]), filler, array.dtype)
    longer[: len(array)] = array
    return longer
