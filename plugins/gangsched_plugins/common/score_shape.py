"""A ``shape`` argument as a function from (requested, capacity) to a score."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from gangsched_framework.interface import MAX_NODE_SCORE
from gangsched_plugins.common.arithmetic import truncating_division

_POINT_SCALE = MAX_NODE_SCORE // 10  # points of a shape are scored 0…10


def requested_to_capacity_ratio(shape: Sequence[tuple[int, int]]) -> Callable[[int, int], int]:
    """Used share mapped through the points ``(utilization 0…100, score 0…10)``, linear between them."""
    points = [(utilization, score * _POINT_SCALE) for utilization, score in shape]

    def score(total: int, capacity: int) -> int:
        utilization = MAX_NODE_SCORE if total > capacity else total * MAX_NODE_SCORE // capacity
        return _interpolate(points, utilization)

    return score


def _interpolate(points: Sequence[tuple[int, int]], x: int) -> int:
    for i, (right_x, right_y) in enumerate(points):
        if x <= right_x:
            if i == 0:
                return right_y
            left_x, left_y = points[i - 1]
            return left_y + truncating_division((right_y - left_y) * (x - left_x), right_x - left_x)
    return points[-1][1]
