"""Computes at once which rows a run of identical pods would take if each chose the best row in turn.

Each row makes a sequence of *offers*: its total with zero, one, two… pods of the run on it. Greedy choice takes the
highest offer (the first row on a tie), and that row then makes its next one. A high offer cannot be taken before the
lower ones that precede it on its row. So the offers are taken in descending order of their row's lowest offer so far,
then by row, then by step.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gangsched_framework.columns import FilterColumn, ScoreColumn
from gangsched_framework.status import Rows

MIN_RUN = 16
"""From this many pods on, a plan is faster than choosing one by one (measured)."""

Scores = Sequence[tuple[ScoreColumn, int]]


def can_plan(filters: Sequence[FilterColumn], scores: Scores) -> bool:
    """Whether every filter and score can predict its value after more pods of the run are added to a row."""
    rooms = all(column.test is None or column.room is not None for column in filters)
    return rooms and all(score.one is None or score.ahead is not None for score, _ in scores)


def room_of(filters: Sequence[FilterColumn], rows: Rows, most: int) -> NDArray[np.int64]:
    """How many pods of the run each of the feasible ``rows`` can take, up to ``most``."""
    room = np.full(len(rows), most, np.int64)
    for column in filters:
        if column.room is not None:
            room = np.minimum(room, column.room(rows))
    return room


def plan(
    filters: Sequence[FilterColumn], scores: Scores, fixed: NDArray[np.int64], rows: Rows, count: int
) -> list[int]:
    """The rows of the first ``count`` pods, fewer when no more find room. O((rows + count) log count).

    ``rows`` are the feasible rows in ascending order. ``fixed`` is the part of their totals that pods do not change.
    """
    room = room_of(filters, rows, count)
    size, start, width = len(rows), 0, 1 + count // max(1, len(rows))  # width: one more than an even split
    going = np.flatnonzero(room > 0)
    low = np.full(len(going), np.iinfo(np.int64).max)
    places = np.zeros(0, np.int64)  # the chosen offers in order, each encoded with its row
    while len(going):
        steps = np.arange(start, start + width)[:, None]
        offers = _offers(scores, fixed[going], rows[going], room[going], steps)
        np.minimum(offers[0], low, out=offers[0])
        smallest = _smallest_so_far(offers)
        new = smallest * -size + going
        # A stable sort is fast here: equal offers form long sorted runs, which it only has to merge.
        places = np.sort(np.concatenate((places, new[smallest >= 0])), kind="stable")[:count]
        start += width
        width *= 2
        # Only a row whose offers so far were all taken may take more.
        more = (room[going] > start) & (new[-1] <= places[-1])
        going, low = going[more], smallest[-1, more]
    taken: list[int] = rows[places % size].tolist()
    return taken


def _offers(
    scores: Scores, fixed: NDArray[np.int64], rows: Rows, room: NDArray[np.int64], steps: NDArray[np.int64]
) -> NDArray[np.int64]:
    """Each row's offer after each number of ``steps``, one line per step; -1 where the row is full."""
    stand = np.minimum(steps, room)
    offers = np.zeros(stand.shape, np.int64)
    offers += fixed
    for score, weight in scores:
        if score.ahead is not None:
            offers += score.ahead(rows, stand) * weight
    offers[steps >= room] = -1
    return offers


def _smallest_so_far(offers: NDArray[np.int64]) -> NDArray[np.int64]:
    """``np.minimum.accumulate(offers)`` in place. It works on whole lines, which is faster than numpy's way."""
    reach = 1
    while reach < len(offers):
        np.minimum(offers[reach:], offers[:-reach], out=offers[reach:])
        reach *= 2
    return offers
