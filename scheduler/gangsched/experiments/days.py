"""Assigns each job to the day of its arrival. The confidence interval of an effect is computed from those days."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from gangsched.traces.times import DAY, SECOND

_ROUNDING = SECOND // 1000
"""A load rounds the times down, which must not move a job that arrives as a day begins."""


class Days(NamedTuple):
    """The day on which each job arrived.

    ``whole`` is the number of whole days since the first arrival. ``of_jobs`` has each job's day, counted from 0.
    """

    whole: int
    of_jobs: Sequence[int]

    @classmethod
    def of(cls, arrivals: Sequence[int], load: float = 1, cut: int | None = None) -> Days:
        """Split the arrival times into days. A partial day at the end joins the last whole one.

        ``cut`` is the time at which the replay ended, if it left later arrivals out.

        The days are those of the trace, before ``load`` divided its times. So each has the same jobs in every run.
        """
        first = min(arrivals, default=0)

        def day(time: int) -> int:
            return int((time - first) * load + _ROUNDING) // DAY

        whole = day(max(arrivals, default=0) if cut is None or not arrivals else cut)
        return cls(whole, [min(day(time), max(0, whole - 1)) for time in arrivals])
