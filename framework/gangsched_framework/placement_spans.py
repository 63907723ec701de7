"""Many placements in one array, so that the engine and in-tree plugins can judge them all in one vector pass."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gangsched_framework.placement import Placement
from gangsched_framework.status import Rows

Counts = NDArray[np.int64]
"""A whole number for each placement."""

ROUNDING_MARGIN = 1 + 1e-9
"""Amounts are summed as floats, which cannot overflow. An upper bound times this factor is safe from their rounding."""


@frozen(eq=False)
class Spans:
    """The ``rows`` of all placements, one placement after another, and the position at which each one ``starts``."""

    rows: Rows
    starts: Rows

    @staticmethod
    def of(placements: Sequence[Placement]) -> Spans:
        """Join placements that each list at least one row."""
        arrays = [each.array for each in placements]
        return Spans(np.concatenate(arrays), np.cumsum([0, *map(len, arrays[:-1])]))

    def sums(self, amounts: NDArray[np.int64]) -> NDArray[np.float64]:
        """Return each placement's sum of ``amounts``, which has an entry for each of ``rows``."""
        sums: NDArray[np.float64] = np.add.reduceat(amounts.astype(np.float64), self.starts)
        return sums
