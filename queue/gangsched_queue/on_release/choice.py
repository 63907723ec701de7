"""The job that the backlog pops next, with the reason why."""

from __future__ import annotations

from enum import Enum, auto
from typing import NamedTuple

from gangsched_framework.backfill import JobShape
from gangsched_queue.entities import Entity
from gangsched_queue.fair.lane_tree import Position


class Reason(Enum):
    IN_TURN = auto()
    """The queue's order or a Backfill plugin has chosen the job."""
    TO_RECLAIM = auto()
    """A Backfill plugin holds the job back, but it has a nomination, or may reclaim its queue's share."""
    BOUND_IN_PART = auto()
    """The job holds nodes below its minimum, and so need not wait for its turn."""
    BEGUN = auto()
    """As with ``BOUND_IN_PART``, but a Backfill plugin holds the job back, so only the pods that it needs may pass."""


class Choice(NamedTuple):
    position: Position
    reason: Reason = Reason.IN_TURN
    ahead_of: JobShape | None = None
    """If the job is backfilled, the shape of the first waiting job, which it overtakes."""

    @property
    def job(self) -> Entity:
        _, (_, _, job) = self.position
        return job
