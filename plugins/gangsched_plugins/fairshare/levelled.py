"""Divides one resource of which some tenant has a guarantee, so that every tenant can get its part at once.

Volcano's rounds raise a tenant to its guarantee, but take that amount from nobody. So three equal tenants deserve 8, 4
and 4 of 12 GPUs if one is guaranteed 8, and whoever comes first keeps them. Here they deserve 8, 2 and 2.
"""

from __future__ import annotations

from bisect import bisect_right
from math import fsum

import numpy as np
from numpy.typing import NDArray

Column = NDArray[np.float64]
"""An amount for each tenant."""
Row = NDArray[np.float64]
"""An amount of each resource."""


def levelled(total: float, *, weights: NDArray[np.int64], request: Column, guarantee: Column, limit: Column) -> Column:
    """Return what each tenant deserves: its weight times one common level, within its guarantee and its limit.

    The part of a guarantee that its tenant does not request still counts as deserved, but takes nothing from the
    others. Setting it aside would leave more idle than their limits do already.
    """
    least = np.minimum(guarantee, request)
    most = np.maximum(least, np.minimum(request, limit))
    most = np.where(weights > 0, most, least)
    return np.maximum(_at_highest_level(total, np.maximum(weights, 1), least, most), guarantee)


def _at_highest_level(total: float, weights: NDArray[np.int64], least: Column, most: Column) -> Column:
    """Return the amounts at the highest level at which they add up to at most ``total``, or else ``least``."""

    def amounts(level: float) -> Column:
        return np.clip(weights * level, least, most)

    # A tenant's amount rises between its two levels, so the sum is linear between any two neighbours among them all.
    starts, ends = least / weights, most / weights
    levels = sorted([*starts.tolist(), *ends.tolist()])
    too_high = bisect_right(levels, total, key=lambda level: fsum(amounts(level).tolist()))
    if too_high == 0:
        return least
    if too_high == len(levels):
        return most
    low, high = levels[too_high - 1], levels[too_high]
    is_rising = (starts <= low) & (high <= ends)
    if not is_rising.any():  # the two levels differ only by rounding
        return amounts(low)
    left = total - fsum(amounts(low)[~is_rising].tolist())
    return amounts(left / int(weights[is_rising].sum()))


def needed_beside(guarantee: Row, *, work: Row, total: Row, limit: Row) -> Row:
    """Return how much of each other resource a tenant needs in order to use its guarantee.

    ``work`` is the request of its jobs that ask for a guaranteed resource. If the guarantee covers half of that, they
    need half of their other requests. But half of the cluster's GPUs bring at most half of its CPUs, or one small
    guarantee could take them all.
    """
    used = np.minimum(guarantee, work)
    is_used = (used > 0) & (total > 0)
    if not is_used.any():
        return np.zeros(len(work))
    part_of_work = (used[is_used] / work[is_used]).max()
    part_of_cluster = (used[is_used] / total[is_used]).max()
    needed = np.minimum(work * part_of_work, total * part_of_cluster)
    return np.where(guarantee > 0, 0.0, np.clip(needed, 0.0, np.maximum(limit, 0.0)))
