"""One clock for each shape of job and cause. A job's split is the difference of two readings.

So the cost grows with the number of shapes, and not with the number of jobs that wait. All clocks lie on one axis: the
instants of the first shape, then those of the second, and so on. A *period* is a part of that axis in which neither the
cause nor the number of waiting jobs changes.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import cache
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gangsched.replay.results.causes.fit import FITS, Codes, causes_on_nodes
from gangsched.replay.results.causes.free import Amounts, FreeSpace, Indexes
from gangsched.replay.results.causes.model import Cause, Hold, Shape, Wait
from gangsched.replay.results.causes.result import Timeline
from gangsched_framework.columns import Mask

_IF_RETRIED = len(Cause)
"""Added to the code of a cause that counts only if its period outlasts ``Hold.backoff``."""
_SHORT_GAP = 2000
"""Judging this many instants in which a shape does not wait costs about as much as starting anew after them."""


class Clocks:
    """The periods of all shapes. Each has a ``shape``, a ``cause``, a number of ``jobs`` and a ``length`` in ns.

    ``shape`` is a position in ``shapes``. A period runs from the instant ``first`` to before the instant ``end``.
    """

    def __init__(self, space: FreeSpace, waits: Sequence[Wait], booted: FreeSpace | None = None) -> None:
        """``booted`` is ``space`` with the nodes that still boot. It has the same instants."""
        self._booted = booted
        self._space, self._width = space, len(space.times) + _SHORT_GAP + 1
        numbers: dict[tuple[Shape, Hold], int] = {}
        offsets = np.array([numbers.setdefault((each.shape, each.hold), len(numbers)) for each in waits]) * self._width
        starts = offsets + space.instants([wait.start for wait in waits])
        ends = offsets + space.instants([wait.end for wait in waits])
        self.shapes = [shape for shape, _ in numbers]
        changes, causes = self._changes_of_cause(list(numbers), starts, ends)

        cuts = np.unique(np.concatenate((changes, starts, ends)))
        first, last = np.searchsorted(cuts, starts), np.searchsorted(cuts, ends)
        jobs = np.cumsum(np.bincount(first, minlength=len(cuts)) - np.bincount(last, minlength=len(cuts)))
        periods = np.flatnonzero(jobs)
        self._readings = np.searchsorted(periods, first), np.searchsorted(periods, last)
        self.jobs = jobs[periods]
        self.cause = causes[np.searchsorted(changes, cuts[periods], side="right") - 1]
        self.shape, self.first = np.divmod(cuts[periods], self._width)
        self.end = cuts[periods + 1] % self._width
        self.length = space.times[self.end] - space.times[self.first]
        if len(unsure := np.flatnonzero(self.cause >= _IF_RETRIED)):
            backoffs = np.array([hold.backoff for _, hold in numbers])[self.shape[unsure]]
            self.cause[unsure] = np.where(self.length[unsure] > backoffs, self.cause[unsure] - _IF_RETRIED, Cause.ORDER)

    def _changes_of_cause(
        self, clocks: Sequence[tuple[Shape, Hold]], starts: Indexes, ends: Indexes
    ) -> tuple[Indexes, Codes]:
        """The places on the axis at which a cause begins, and those causes."""

        @cache
        def timeline(hold: Hold) -> tuple[Indexes, Codes]:
            codes = np.array(hold.causes, np.int8)
            if hold.backoff:
                codes[(codes == Cause.FRAGMENTATION) | (codes == Cause.TOPOLOGY)] += _IF_RETRIED
            return self._space.instants(hold.times), codes

        places, causes = [], []
        for start, end in _stretches(starts, ends):
            number, first = divmod(start, self._width)
            shape, hold = clocks[number]
            codes = causes_on_nodes(self._space, shape, first, first + end - start)
            if self._booted is not None:
                fits_later = causes_on_nodes(self._booted, shape, first, first + end - start) == FITS
                codes[fits_later & (codes != FITS)] = Cause.BOOT
            if len(fitting := np.flatnonzero(codes == FITS)):
                since, held_by = timeline(hold)
                codes[fitting] = held_by[np.searchsorted(since, first + fitting, side="right") - 1]
            changed = np.concatenate(([0], np.flatnonzero(codes[1:] != codes[:-1]) + 1))
            places.append(start + changed)
            causes.append(codes[changed])
        return np.concatenate(places), np.concatenate(causes)

    def split(self, amounts: NDArray[Any]) -> NDArray[Any]:
        """Sum an amount of each period over each wait. The result has a row for each cause."""
        before, after = self._readings
        rows = []
        for cause in Cause:
            # A clock of integers may overflow, and the difference of two readings is exact all the same.
            clock = np.concatenate(([0], np.cumsum(amounts * (self.cause == cause))))
            rows.append(clock[after] - clock[before])
        return np.array(rows)

    def timeline(self) -> Timeline:
        times = self._space.times
        return Timeline(times[self.first], times[self.end], self.cause, *self._readings)

    def over_time(self, periods: Indexes | Mask, amounts: NDArray[Any]) -> Amounts:
        """For each instant, the sum of ``amounts``, which has an item for each of the chosen periods."""
        count = len(self._space.times)
        changes = np.bincount(self.first[periods], amounts, count) - np.bincount(self.end[periods], amounts, count)
        return np.cumsum(changes, dtype=float)


def _stretches(starts: Indexes, ends: Indexes) -> Iterator[tuple[int, int]]:
    """The parts of the axis that the waits cover, without short gaps."""
    in_order = np.argsort(starts)
    starts, reach = starts[in_order], np.maximum.accumulate(ends[in_order])
    is_gap = starts[1:] - reach[:-1] > _SHORT_GAP
    return zip(starts[np.append(True, is_gap)].tolist(), reach[np.append(is_gap, True)].tolist(), strict=True)
