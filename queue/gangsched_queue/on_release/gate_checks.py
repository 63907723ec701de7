"""Remembers which jobs have just passed PreEnqueue, for ``WaitingEntities.ask_gates_again``."""

from __future__ import annotations

from attrs import define, field

from gangsched_framework.handle import Clock
from gangsched_framework.objects import EntityKey


@define(eq=False)
class GateChecks:
    """An answer holds until the job fails, the cycles run out of jobs or time passes.

    So, as upstream, the jobs that have entered together are not checked again after each other's starts.
    """

    _clock: Clock
    are_needed: bool = False
    """Whether a job must pass PreEnqueue again when its turn comes."""
    passed_at: dict[EntityKey, int] = field(factory=dict)

    def note_passed(self, key: EntityKey) -> None:
        self.passed_at[key] = self._clock.time

    def has_just_passed(self, key: EntityKey) -> bool:
        return self.passed_at.get(key) == self._clock.time

    def forget(self, key: EntityKey) -> None:
        self.passed_at.pop(key, None)
