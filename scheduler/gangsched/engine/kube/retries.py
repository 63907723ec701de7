"""Says which entity is tried next, and when. This plain form passes each question to the scheduling queue.

A replay spends most of its cycles on retries that fail as they did before. With ``Settings.idle``, a subclass in
``accel/retries`` counts those retries without running them. The methods that do nothing here exist for that subclass.
"""

from __future__ import annotations

from gangsched.engine.model.decisions import Decision
from gangsched.engine.model.report import CycleReport, SkippedRetries
from gangsched_framework.infos import PoppedPodGroupInfo, QueuedPodInfo
from gangsched_framework.objects import ClusterObject, EntityKey
from gangsched_queue.scheduling_queue import SchedulingQueue


class Retries:
    """Runs every retry at the time that the queue sets."""

    def __init__(self, queue: SchedulingQueue) -> None:
        self._queue = queue
        self.skipped = 0
        """How many attempts were counted but not run."""

    # --- what the core asks -------------------------------------------------------------------------------------------

    def peek(self) -> EntityKey | None:
        """The key of the entity that ``pop`` would return."""
        return self._queue.peek()

    def pop(self) -> QueuedPodInfo | PoppedPodGroupInfo | None:
        """The entity of the next attempt that has to run now."""
        return self._queue.pop()

    def pop_tree(self, root: EntityKey) -> PoppedPodGroupInfo | None:
        """Pop a waiting tree out of turn."""
        return self._queue.pop_tree(root)

    def next_due(self) -> int | None:
        """The time of the next timer whose retry has to run."""
        return self._queue.next_due()

    # --- what the core reports ----------------------------------------------------------------------------------------

    def changed(self) -> None:
        """Something happened that may change the result of a retry."""

    def attempted(self, report: CycleReport) -> None:
        """The cycle of the popped entity has ended."""

    def pass_time(self, time: int) -> None:
        """The clock is about to jump to ``time``, which is at most ``next_due``."""

    def queue_read(self) -> None:
        """The host reads the queue, and may be waiting for every entity to be tried."""

    # --- what a host asks about skipped retries -----------------------------------------------------------------------

    def next_skipped(self, earliest: int) -> int | None:
        """The first time from ``earliest`` on when the timer of a skipped retry expires, if nothing changes."""
        return None

    def has_retry_to_run(self) -> bool:
        """Whether the next retry of some suspended tree is not known to fail."""
        return False

    def skip_below_minimum(self) -> None:
        """The host needs only the outcome of a gang's last skipped retry, not that of each."""

    def before_update(self, known: ClusterObject | None) -> tuple[Decision, ...]:
        """Resume the tree of a pod or group that is about to change. Returns the conditions of its skipped retries."""
        return ()

    def settle(self) -> None:
        """Emit the conditions that skipped retries would have written, for the trees that have resumed since."""

    def take_skipped(self) -> list[SkippedRetries]:
        """The skipped retries that were settled since the last call."""
        return []
