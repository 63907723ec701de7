"""The parts of a *column*, which is the cached array of all nodes' total scores for one kind of pod.

A ``Slot`` is one plugin's part. ``ColumnParts`` sorts the parts by what can change them.
"""

from __future__ import annotations

from array import array
from collections.abc import Callable, Sequence
from functools import lru_cache

import numpy as np
from numpy.typing import NDArray

from gangsched.engine.accel.columns.domain_choice import FixedScore, normalized
from gangsched_framework.columns import Columns, DomainFilter, DomainScore, FilterColumn, ScoreColumn
from gangsched_framework.interface import MAX_NODE_SCORE
from gangsched_framework.runtime.capabilities import NodePlugin
from gangsched_framework.values import value


@value(eq=False)
class Slot:
    """One plugin's part of a column: a filter and a score.

    The score is ``absolute``, ``relative`` to other nodes, or a ``constant``. ``largest`` is the highest possible score
    times ``weight``.
    """

    filter: FilterColumn | None
    guard: Callable[[], bool] | None
    weight: int
    largest: int
    absolute: ScoreColumn | None = None
    relative: DomainScore | FixedScore | None = None
    constant: int = 0
    per_node: NodePlugin | None = None
    """The plugin, if it has no columns for this kind of pod. The slot then only marks its place in the order."""

    @classmethod
    def of(cls, columns: Columns, weight: int, *, filters: bool = True) -> Slot | None:
        """None if the plugin has no effect. It filters only with ``filters``, and scores only with a ``weight``."""
        refuse = columns.filter if filters else None
        score = columns.score if weight else None
        if score is None:
            return cls(refuse, columns.guard, 0, 0) if refuse is not None or columns.guard is not None else None
        largest = weight * MAX_NODE_SCORE
        if isinstance(score, DomainScore):
            return cls(refuse, columns.guard, weight, largest, relative=score)
        if not score.normalize:
            return cls(refuse, columns.guard, weight, largest, absolute=score)
        fixed = normalized(score, weight)
        if isinstance(fixed, int):
            return cls(refuse, columns.guard, weight, largest, constant=fixed)
        return cls(refuse, columns.guard, weight, largest, relative=fixed)


class StaticPart:
    """The part of a column that the pods on the nodes do not change. Several columns may share it.

    ``opened`` marks the rows that can be feasible at all. ``static`` is the sum of the fixed scores.
    """

    def __init__(self, opened: NDArray[np.bool_], static: NDArray[np.int64]) -> None:
        self.opened = opened
        self.static = static
        self._by_row: array[int] | None = None

    @property
    def by_row(self) -> array[int]:
        """``static`` for reading single rows, with -1 where a row is not ``opened``.

        The items are as narrow as possible, so that many kinds of pods fit into the processor's cache together.
        """
        if self._by_row is None:
            code = "i" if self.static.max(initial=0) < 2**31 else "q"
            self._by_row = array(code, np.where(self.opened, self.static, -1).astype(code).tobytes())
        return self._by_row


@value(eq=False)
class ColumnParts:
    """The filters and weighted scores of some slots, sorted by what they depend on.

    ``fixed`` depends on the Node object, ``filters`` and ``scores`` on the node's pods, and ``domains`` and
    ``relative`` on other nodes. ``largest`` is the highest possible total.
    """

    fixed: StaticPart
    guards: Sequence[Callable[[], bool]]
    filters: Sequence[FilterColumn]
    scores: Sequence[tuple[ScoreColumn, int]]
    domains: Sequence[DomainFilter]
    relative: Sequence[tuple[DomainScore | FixedScore, int]]
    largest: int

    @classmethod
    def of(cls, slots: Sequence[Slot], rows: int) -> ColumnParts:
        """The parts of ``slots`` alone."""
        return _no_parts(rows).plus(slots)

    def plus(self, slots: Sequence[Slot]) -> ColumnParts:
        """A copy that includes the parts of ``slots``."""
        opened, static, largest = self.fixed.opened, self.fixed.static, self.largest
        guards, filters, scores = [*self.guards], [*self.filters], [*self.scores]
        domains, relative = [*self.domains], [*self.relative]
        for slot in slots:
            largest += slot.largest
            refuse, score = slot.filter, slot.absolute
            if refuse is not None:
                if refuse.test is None:
                    opened = opened & refuse.mask()
                else:
                    filters.append(refuse)
                if refuse.domain is not None:
                    domains.append(refuse.domain)
            if score is not None:
                if score.one is None:
                    static = static + np.multiply(score.vector(), slot.weight, dtype=np.int64)
                else:
                    scores.append((score, slot.weight))
            elif slot.relative is not None:
                relative.append((slot.relative, slot.weight))
            elif slot.constant:
                static = static + slot.constant
            if slot.guard is not None:
                guards.append(slot.guard)
        same = opened is self.fixed.opened and static is self.fixed.static
        fixed = self.fixed if same else StaticPart(opened, static)
        return ColumnParts(fixed, guards, filters, scores, domains, relative, largest)


@lru_cache(maxsize=4)
def _no_parts(rows: int) -> ColumnParts:
    """The parts of a column without plugins. All columns start from them, because ``plus`` writes to no array."""
    return ColumnParts(StaticPart(np.ones(rows, np.bool_), np.zeros(rows, np.int64)), (), (), (), (), (), 0)
