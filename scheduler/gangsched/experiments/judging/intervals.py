"""Confidence intervals: of a mean, and by the jackknife."""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import cache
from statistics import NormalDist, fmean, pstdev, stdev

import numpy as np

CONFIDENCE = 0.95
_NORMAL_CRITICAL, _FOUR_IN_FIVE = NormalDist().inv_cdf((1 + CONFIDENCE) / 2), NormalDist().inv_cdf(0.8)
_NEARLY_NORMAL = 30
"""From so many values on, Student's t is within 5 % of the normal distribution's critical value."""


def mean_interval(values: Sequence[float]) -> dict[str, float | None]:
    """The mean and Student's t interval. One value gives no interval."""
    count, (mean, half) = len(values), mean_and_margin(values)
    if half is None:
        return {"n": 1, "mean": mean, "ci_low": None, "ci_high": None}
    return {"n": count, "mean": round(mean, 6), "ci_low": round(mean - half, 6), "ci_high": round(mean + half, 6)}


def mean_and_margin(values: Sequence[float]) -> tuple[float, float | None]:
    """The mean, and half the width of its interval."""
    count = len(values)
    return fmean(values), critical_t(count - 1) * stdev(values) / math.sqrt(count) if count > 1 else None


def jackknife_margin(without_each: Sequence[float]) -> float:
    """Half the width of an estimate's interval, from its values without each of at least two parts of the data."""
    freedom = len(without_each) - 1
    return critical_t(freedom) * math.sqrt(freedom) * pstdev(without_each)


def parts_needed(change: float, margin: float, parts: int) -> int:
    """About how many parts of data, such as days, would show a true ``change`` clearly in four trials of five.

    ``margin`` is half the width of the interval from ``parts`` parts. The standard error falls with the square root
    of their number, and Student's t falls too.
    """
    spread = margin / critical_t(parts - 1) * math.sqrt(parts)

    def needed(critical: float) -> int:
        return max(parts + 1, math.ceil(((critical + _FOUR_IN_FIVE) * spread / change) ** 2))

    count = needed(_NORMAL_CRITICAL)
    while count < _NEARLY_NORMAL and needed(critical_t(count - 1)) > count:
        count += 1
    return count


@cache
def critical_t(freedom: int) -> float:
    """The two-sided critical value of Student's t, computed here to avoid a dependency on SciPy.

    With t = sqrt(freedom) * tan(angle), the density is proportional to cos(angle) ** (freedom - 1).
    """
    edges = np.linspace(0, math.pi / 2, 100_001)
    area = np.cumsum(np.cos((edges[:-1] + edges[1:]) / 2) ** (freedom - 1))
    return round(math.sqrt(freedom) * math.tan(np.interp(CONFIDENCE * area[-1], area, edges[1:])), 4)
