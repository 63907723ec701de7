"""Computes statistics of the jobs' values, both for all jobs and with one day's jobs left out."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Iterable, Sequence

from attrs import frozen

from gangsched.replay.results.spread import nearest_rank


@frozen
class Sample:
    """Holds the jobs' values for one metric in sorted order, and can hide the values of one day's jobs.

    To estimate a metric's variance, the caller recomputes the metric with one day left out at a time. ``left_out``
    lists the positions of that day's values in ``ordered``. The samples for all days share that list, so that the
    values are sorted only once.
    """

    ordered: Sequence[float]
    total: float
    left_out: Sequence[int] = ()
    days: int = 1
    """The number of days that the values would cover with those that are left out."""

    @classmethod
    def of(cls, values: Iterable[float]) -> Sample:
        ordered = sorted(values)
        return cls(ordered, sum(ordered))

    def __len__(self) -> int:
        return len(self.ordered) - len(self.left_out)

    def __getitem__(self, rank: int) -> float:
        gaps = self.left_out
        gaps_below = bisect_right(range(len(gaps)), rank, key=lambda gap: gaps[gap] - gap)
        return self.ordered[rank + gaps_below]


def without_each_day(values: Iterable[tuple[float, int]]) -> dict[int, Sample]:
    """Return, for each day, a sample of the values of all other days. ``values`` are pairs of a value and its day."""
    pairs = sorted(values)
    ordered = [value for value, _ in pairs]
    positions: dict[int, list[int]] = {}
    for position, (_, day) in enumerate(pairs):
        positions.setdefault(day, []).append(position)
    total = sum(ordered)
    return {
        day: Sample(ordered, total - sum(ordered[position] for position in own), own, len(positions))
        for day, own in sorted(positions.items())
    }


Statistic = Callable[[Sample], float | None]


def mean(sample: Sample) -> float | None:
    return sample.total / len(sample) if sample else None


def percentile(percent: int) -> Statistic:
    return lambda sample: sample[nearest_rank(percent, len(sample))] if sample else None


def total(sample: Sample) -> float | None:
    """Return the sum of the sample's values, scaled up if the sample omits one day of the trace.

    The caller omits one day at a time to estimate a metric's variance. For a week, the sum of the other six days is
    multiplied by 7/6. Return None if no day remains.
    """
    if not sample.left_out:
        return sample.total
    return sample.total * sample.days / (sample.days - 1) if sample.days > 1 else None
