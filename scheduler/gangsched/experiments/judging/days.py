"""Assigns each job to the day of its arrival. The confidence interval of an effect is computed from those days."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from gangsched.traces.times import DAY, SECOND

_ROUNDING = SECOND // 1000
"""A load rounds the times down, which must not move a job that arrives as a day begins."""


class Days(NamedTuple):
    """The day on which each job of a trace arrived, counted from the first job's arrival.

    ``whole`` is the number of whole days that the arrivals span. ``of_jobs`` has each job's day number, from 0.
    """

    whole: int
    of_jobs: Sequence[int]

    @classmethod
    def of(cls, arrivals: Sequence[int], load: float = 1, cut: int | None = None) -> Days:
        """Assign each job's arrival time, in nanoseconds, to a day.

        Whole days are counted from the first arrival to the last, and a partial last day is merged into the day before.
        If the replay was stopped before all the trace's jobs had arrived, pass the time of the stop as ``cut``. The
        days are then counted up to that time.

        A replay can raise the load by dividing the trace's arrival times by a factor, ``load``. This method undoes that
        division, so that a day holds the same jobs at every load.
        """
        first = min(arrivals, default=0)

        def day(time: int) -> int:
            return int((time - first) * load + _ROUNDING) // DAY

        whole = day(max(arrivals, default=0) if cut is None or not arrivals else cut)
        return cls(whole, [min(day(time), max(0, whole - 1)) for time in arrivals])

    def borders(self, first_arrival: int, load: float) -> list[float]:
        """Return the time in nanoseconds at which each day after the first begins."""
        return [first_arrival + day * DAY / load for day in range(1, self.whole)]
