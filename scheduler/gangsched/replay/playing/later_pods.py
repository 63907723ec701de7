"""Holds the pods that a recorded Job created only when an earlier one had ended."""

from __future__ import annotations

from collections import deque

from attrs import evolve

from gangsched.traces.events import TraceEvent
from gangsched.traces.history.owners import controller_key
from gangsched_framework.objects import Pod


class LaterPods:
    """Releases a Job's next pod when one of its pods ends, so that it keeps its parallelism under any scheduler."""

    def __init__(self) -> None:
        self._waiting: dict[str, deque[TraceEvent]] = {}

    def hold(self, event: TraceEvent) -> None:
        self._waiting.setdefault(event.after_pod_of, deque()).append(event)

    def take_next(self, ended: Pod, now: int) -> TraceEvent | None:
        """The arrival of the pod that follows ``ended``, if its Job has one."""
        waiting = self._waiting.get(controller_key(ended)) if self._waiting else None
        if not waiting:
            return None
        event = waiting.popleft()
        assert isinstance(event.obj, Pod)
        return evolve(event, time=now, obj=evolve(event.obj, creation_timestamp=now), after_pod_of="")
