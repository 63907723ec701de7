"""Holds the pods that a recorded Job created only when an earlier one had ended."""

from __future__ import annotations

from collections import deque

from attrs import evolve

from gangsched.traces.events import TraceEvent
from gangsched.traces.history import controller_key
from gangsched_framework.objects import Pod


class LaterPods:
    """Releases a Job's next pod when one of its pods ends, so that it keeps its parallelism under any scheduler."""

    def __init__(self) -> None:
        self._waiting: dict[str, deque[TraceEvent]] = {}
        self._due: list[TraceEvent] = []

    def hold(self, event: TraceEvent) -> None:
        self._waiting.setdefault(event.after_pod_of, deque()).append(event)

    def note_end(self, pod: Pod) -> None:
        if self._waiting and (waiting := self._waiting.get(controller_key(pod))):
            self._due.append(waiting.popleft())

    @property
    def has_due(self) -> bool:
        return bool(self._due)

    def take_due(self, now: int) -> list[TraceEvent]:
        due, self._due = self._due, []
        return [evolve(event, time=now, obj=_created_at(event, now), after_pod_of="") for event in due]


def _created_at(event: TraceEvent, now: int) -> Pod:
    assert isinstance(event.obj, Pod)
    return evolve(event.obj, creation_timestamp=now)
