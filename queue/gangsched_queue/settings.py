"""What can be set at the queue. Durations in nanoseconds."""

from __future__ import annotations

from attrs import frozen

from gangsched_framework.durations import SECOND as SECOND


@frozen
class QueueSettings:
    """``max_backoff`` 0 switches backoff off; ``pop_from_backoff`` is the gate SchedulerPopFromBackoffQ."""

    initial_backoff: int = SECOND
    max_backoff: int = 10 * SECOND
    pop_from_backoff: bool = True
    unschedulable_timeout: int = 300 * SECOND
    leftover_period: int = 30 * SECOND
    on_release: bool = False
    """A rejected entity waits for resources to be released, not for a timer. Errors still back off."""
    lane_tree: bool = True
    """With ``on_release``: False looks at every lane to find the next job."""

    def next_flush(self, parked_at: int, now: int) -> int:
        """When the flush takes an entity that has been unschedulable since ``parked_at``.

        Never in the past: an entity may have been parked with an old timestamp after it was due.
        """
        overdue = max(parked_at + self.unschedulable_timeout, now)
        return overdue - overdue % self.leftover_period + self.leftover_period
