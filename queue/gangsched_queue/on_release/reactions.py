"""Postpones the retries for edits that follow a failed attempt.

A controller may edit a job after each attempt, for example to count the attempts. A rejected job keeps its place in the
queue, so a retry at once would keep the jobs behind it from their turn, and might never end.

So the untried jobs go before that retry. A job gets at most ``MOST_REACTIONS`` such retries in a row, and then waits
for a release or a later edit.
"""

from __future__ import annotations

from attrs import Factory, define

from gangsched_framework.objects import EntityKey
from gangsched_framework.saved_state import State

MOST_REACTIONS = 10
"""A job's edits count after so many failed attempts, until the cycles run out of jobs or time passes."""


@define(eq=False)
class Reactions:
    """Holds the edits that came right after a failed attempt, by the job's key. None stands for an incomplete tree."""

    failed_at: int | None = None
    """The time of the last attempt, if it failed and the cycles have not run out of jobs since."""
    time: int = 0
    """The time of the last failed attempt."""
    postponed: dict[EntityKey | None, bool] = Factory(dict)
    """The edited jobs, and whether the edit can make room for others."""
    version: int = 0
    """Rises whenever an edit justifies another attempt of a job that has failed at this time."""
    _counts: dict[EntityKey | None, int] = Factory(dict)
    _since_failure: dict[EntityKey | None, None] = Factory(dict)

    def attempt_failed(self, now: int) -> None:
        if now != self.time:
            self._counts.clear()
        self.failed_at = self.time = now
        self._since_failure.clear()

    def cycles_ended(self) -> None:
        self.failed_at = None
        self._counts.clear()

    def add(self, job: EntityKey | None, frees_room: bool) -> None:
        if job not in self._since_failure:
            self._since_failure[job] = None
            self._counts[job] = self._counts.get(job, 0) + 1
        if self._counts[job] <= MOST_REACTIONS:
            self.postponed[job] = frees_room or self.postponed.get(job, False)
            self.version += 1

    def take(self) -> dict[EntityKey | None, bool]:
        taken, self.postponed = self.postponed, {}
        self.version += 1
        return taken

    def export_state(self) -> State:
        return {
            "failed_at": self.failed_at,
            "time": self.time,
            "postponed": list(self.postponed.items()),
            "counts": list(self._counts.items()),
            "since_failure": list(self._since_failure),
        }

    def restore_state(self, state: State) -> None:
        self.failed_at, self.time = state["failed_at"], state["time"]
        self.postponed, self._counts = dict(state["postponed"]), dict(state["counts"])
        self._since_failure = dict.fromkeys(state["since_failure"])
