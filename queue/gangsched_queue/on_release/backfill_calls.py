"""Says which members a Backfill plugin may have beyond its protocol, and what holds if it lacks one.

They are not in ``BackfillPlugin``, because ``isinstance`` would then refuse a plugin without them.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import cast

from attrs import frozen

from gangsched_framework.backfill import BackfillPlugin, JobShape, PlanningPlugin
from gangsched_framework.next_step import NextStep
from gangsched_queue.entities import Entity
from gangsched_queue.on_release.choice import Reason


@frozen(eq=False)
class BackfillCalls:
    plugin: BackfillPlugin

    @property
    def planner(self) -> PlanningPlugin | None:
        """The plugin itself, if it decides from all waiting jobs. By default, it only gives a limit to each."""
        return cast("PlanningPlugin", self.plugin) if hasattr(self.plugin, "plan_jobs") else None

    @property
    def monotonic_limit(self) -> bool:
        """Whether a smaller job never gets a lower limit. By default, the queue asks about each shape."""
        return getattr(self.plugin, "monotonic_limit", False)

    @property
    def shortest_first(self) -> bool:
        """Whether the jobs that may overtake are tried by their estimates. By default, they keep the queue's order."""
        return getattr(self.plugin, "shortest_first", False)

    @property
    def yields_to_reclaim(self) -> Callable[[JobShape, NextStep | None], bool] | None:
        """Tells whether a job that the plugin holds back may be popped to reclaim. By default, none may."""
        return getattr(self.plugin, "yields_to_reclaim", None)

    def planned_time(self, job: Entity) -> int:
        """Return the job's estimated run time. By default, that is its time limit."""
        planned_time: Callable[[Entity], int] | None = getattr(self.plugin, "planned_time", None)
        return job.time_limit if planned_time is None else planned_time(job)

    def estimates_version(self) -> int:
        """Return a number that rises when the estimates change. By default, they never do."""
        estimates_version: Callable[[], int] | None = getattr(self.plugin, "estimates_version", None)
        return 0 if estimates_version is None else estimates_version()

    def popped(self, job: Entity, reason: Reason, ahead_of: JobShape | None) -> None:
        """Tell the plugin that a job's cycle begins. ``popped_to_reclaim`` hears of each job that is out of turn.

        Without that member, a tree that is bound in part counts as the first waiting job, and reclaiming goes untold.
        """
        if reason is Reason.BEGUN and (as_begun := getattr(self.plugin, "_popped_as_begun", None)):
            as_begun(job)
        elif reason is not Reason.IN_TURN and (out_of_turn := getattr(self.plugin, "popped_to_reclaim", None)):
            out_of_turn(job)
        elif reason is not Reason.TO_RECLAIM:
            self.plugin.popped(job, ahead_of)
