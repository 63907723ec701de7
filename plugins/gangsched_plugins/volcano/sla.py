"""sla: a job that has waited too long is admitted, and keeps the resources it finds until it has enough."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, ClassVar

from gangsched_framework.durations import parse_go_duration
from gangsched_framework.volcano import ABSTAIN, PERMIT, JobInfo, Session, Vote
from gangsched_plugins.volcano.base import InTreePlugin

_WAITING_TIME = "sla-waiting-time"


class Sla(InTreePlugin):
    name = "sla"
    defaults: ClassVar[Mapping[str, Any]] = {_WAITING_TIME: ""}

    def on_session_open(self, session: Session) -> None:
        def order(job: JobInfo) -> tuple[bool, int]:
            deadline = self._deadline(job)
            return deadline is None, deadline or 0

        def overdue(job: JobInfo) -> Vote:
            deadline = self._deadline(job)
            return PERMIT if deadline is not None and session.reached(deadline) else ABSTAIN

        session.add_job_order(order)
        session.add_job_enqueueable(overdue)
        session.add_job_pipelined(overdue)

    def _deadline(self, job: JobInfo) -> int | None:
        """The job's deadline, from the first valid waiting time: its two annotations, then the plugin's argument."""
        written = job.group.annotations
        for text in (written.get(f"volcano.sh/{_WAITING_TIME}"), written.get(_WAITING_TIME), self.args[_WAITING_TIME]):
            if text and (limit := _nanoseconds(text)):
                return job.group.creation_timestamp + limit
        return None


@lru_cache(256)
def _nanoseconds(text: str) -> int:
    """Parse a duration. A malformed one gives 0, because Volcano treats it as absent."""
    try:
        return parse_go_duration(text)
    except ValueError:
        return 0
