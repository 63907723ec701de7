"""How far the walk over a tree goes. Upstream knows only ``EVERYTHING``."""

from __future__ import annotations

from gangsched_framework.objects import EntityKey
from gangsched_framework.placement import Placement


class Extent:
    """How far a walk goes. By default, each group takes all that fits before its next sibling is evaluated.

    With ``stops_at_minimum``, each group stops as soon as it has its minimum. If the root succeeds, a second pass adds
    optional pods and children until ``is_over``. ``turns.py`` has two more extents.
    """

    may_stop_early = False
    """Whether the walk may stop a group before it has tried all of its pods or children.

    The walk then first asks PlacementFeasible about the group as if nothing remained, and goes on if that is refused.
    """

    def __init__(self, *, stops_at_minimum: bool) -> None:
        self.stops_at_minimum = stops_at_minimum

    def second_pass(self) -> Extent:
        """Return how far the second pass goes in a child that the first did not reach."""
        return EVERYTHING

    def is_over(self, group: EntityKey) -> bool:
        """Return whether the second pass must leave the group's further pods and children to a later cycle."""
        return False

    def leaves_out(self, child: EntityKey) -> bool:
        """Return whether the walk leaves this child untried. It asks only once the parent has its minimum."""
        return False

    def among(self, group: EntityKey, placements: tuple[Placement, ...]) -> tuple[Placement, ...]:
        """Return those of its placements that the group may use."""
        return placements


class _AllMinimumsFirst(Extent):
    may_stop_early = True

    def second_pass(self) -> Extent:
        return self


EVERYTHING = Extent(stops_at_minimum=False)
"""``evaluation: greedy``."""
DOUBLE_RUN = Extent(stops_at_minimum=True)
"""``evaluation: doubleRun``."""
ALL_MINIMUMS_FIRST = _AllMinimumsFirst(stops_at_minimum=True)
"""Like ``DOUBLE_RUN``, but an optional child also gives its own children their minimums first."""
