"""Confidence intervals of a mean."""

from __future__ import annotations

import math
from collections.abc import Sequence
from functools import cache
from statistics import fmean, stdev

import numpy as np

CONFIDENCE = 0.95


def mean_interval(values: Sequence[float]) -> dict[str, float | None]:
    """The mean and Student's t interval. One value gives no interval."""
    count, mean = len(values), fmean(values)
    if count == 1:
        return {"n": 1, "mean": mean, "ci_low": None, "ci_high": None}
    half = critical_t(count - 1) * stdev(values) / math.sqrt(count)
    return {"n": count, "mean": round(mean, 6), "ci_low": round(mean - half, 6), "ci_high": round(mean + half, 6)}


@cache
def critical_t(freedom: int) -> float:
    """The two-sided critical value of Student's t, computed here to avoid a dependency on SciPy.

    With t = sqrt(freedom) * tan(angle), the density is proportional to cos(angle) ** (freedom - 1).
    """
    edges = np.linspace(0, math.pi / 2, 100_001)
    area = np.cumsum(np.cos((edges[:-1] + edges[1:]) / 2) ** (freedom - 1))
    return round(math.sqrt(freedom) * math.tan(np.interp(CONFIDENCE * area[-1], area, edges[1:])), 4)
