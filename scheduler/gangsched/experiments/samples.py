"""Computes statistics of the jobs' values, both for all jobs and with one day's jobs left out."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Iterable, Sequence

from attrs import frozen

from gangsched.replay.results.spread import nearest_rank


@frozen
class Sample:
    """A sorted list of the jobs' values for one metric, in which the positions listed in ``left_out`` are skipped.

    Leaving out a day copies nothing, so that a trace of many days costs no more than one sort.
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
    """Return the sum of the sample's values.

    If one day's values are left out of the sample, the sum is scaled up to estimate the sum over all days. Returns None
    if the omitted day was the only day.
    """
    if not sample.left_out:
        return sample.total
    return sample.total * sample.days / (sample.days - 1) if sample.days > 1 else None
