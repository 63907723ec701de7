"""Notes once that backoff timers can overrule the queue sort that the user has chosen."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.engine.model.report import CycleReport
from gangsched.engine.model.results import NEXT_TURN
from gangsched.host.observer import Observer
from gangsched.notes import Tell, as_advice
from gangsched_framework.objects import EntityKey

_NOTE = (
    "rejected gangs wait for backoff timers, which can overrule {sorts}. Use --retry on-release to let the sort "
    "decide, or --retry backoff to model kube-scheduler without this note"
)


class BypassedSort(Observer):
    """Tells the user when a second gang is left with waiting pods. One gang alone has no rival.

    It does not check whether the timers have changed the order. That would need sort keys, and a plugin may keep state.
    """

    def __init__(self, sorts: Sequence[str], tell: Tell) -> None:
        self._note = _NOTE.format(sorts=" and ".join(sorts))
        self._tell = tell
        self._first_waiting: EntityKey | None = None
        self._has_told = False

    def cycle_ended(self, report: CycleReport) -> None:
        if self._has_told or report.root is None or report.entity == self._first_waiting:
            return
        if all(verdict.node or verdict.status is NEXT_TURN for verdict in report.pods.values()):
            return
        if self._first_waiting is None:
            self._first_waiting = report.entity
        else:
            self._has_told = True
            self._tell(as_advice(self._note))
