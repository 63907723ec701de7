"""Writes conditions, nominations and events without flooding the server: a gang that waits fails every few seconds."""

from __future__ import annotations

import socket
import uuid
from collections.abc import Callable
from functools import partial
from itertools import count

from gangsched.engine.model.decisions import RecordEvent
from gangsched.engine.model.settings import SECOND
from gangsched.live.client.api import ApiError, Manifest
from gangsched.live.client.clock import Clock, Timers
from gangsched.live.client.resources import Ref
from gangsched.live.scheduling import writes
from gangsched.live.scheduling.setup import Setup
from gangsched.live.scheduling.writer import Lane, Request, Writer
from gangsched.notes import as_warning
from gangsched_framework.objects import Condition

_REPEAT_EVENT = 1800 * SECOND
"""How long until an unchanged event is written again. A server keeps an event for an hour by default."""
_BACKLOG = 10_000
"""With that many events or conditions waiting, further ones are dropped."""
_REPEAT_NOMINATION = 5
"""Seconds until a failed nomination write is sent again. No cycle would repeat it, and the next leader needs it."""
_ACTIONS = {"Scheduled": "Binding", "Preempted": "Preempting"}


class StatusWriter:
    def __init__(
        self, writer: Writer, clock: Clock, timers: Timers, setup: Setup, exists: Callable[[Ref], bool]
    ) -> None:
        self._writer, self._clock, self._timers, self._exists = writer, clock, timers, exists
        self._name, self._show, self._tell = setup.name, setup.show, setup.tell
        self._instance = f"{setup.name}-{socket.gethostname()}"[:128]
        self._event_numbers = count(uuid.uuid4().int >> 8)
        self._next: dict[str, Manifest] = {}
        """By uid, for each object with a patch in flight: the patch to send next."""
        self._last_event: dict[str, dict[str, tuple[RecordEvent, int]]] = {}
        """The last event and its time, by uid and reason."""

    def set(self, ref: Ref, condition: Condition | None, nominated: str | None = None) -> None:
        status: Manifest = {} if condition is None else {"conditions": [self.manifest(condition)]}
        if nominated is not None:
            status["nominatedNodeName"] = nominated or None
        if ref.uid in self._next:
            self._next[ref.uid] |= status
        # With a full backlog, a patch without a nomination is dropped. The next failed cycle writes it again.
        elif nominated or self._writer.unanswered[Lane.STATUS] < _BACKLOG:
            self._send(ref, status)

    def manifest(self, condition: Condition) -> Manifest:
        fields = {name: getattr(condition, name) for name in ("type", "status", "reason", "message")}
        if condition.observed_generation:
            fields["observedGeneration"] = condition.observed_generation
        return fields | {"lastTransitionTime": self._clock.timestamp(condition.last_transition_time)}

    def event(self, pod: Ref, event: RecordEvent) -> None:
        now, by_reason = self._clock.now(), self._last_event.setdefault(pod.uid, {})
        last = by_reason.get(event.reason)
        if last is not None and last[0] == event and now < last[1] + _REPEAT_EVENT:
            return

        def done(failure: ApiError | None) -> None:
            self.warn_if_failed(f"an event: {pod.key.name}", failure)
            if failure is not None and failure.transient:
                by_reason.pop(event.reason, None)

        by_reason[event.reason] = event, now
        self._show(event)
        if self._writer.unanswered[Lane.EVENT] < _BACKLOG:
            self._writer.submit(Lane.EVENT, partial(self._create_event, pod, event, now), done)
        else:
            done(ApiError("too many events are waiting"))

    def forget(self, uid: str) -> None:
        self._last_event.pop(uid, None)

    def warn_if_failed(self, what: str, failure: ApiError | None) -> None:
        if failure is not None:
            self._tell(as_warning(f"cannot write {what}: {failure}"))

    def _send(self, ref: Ref, status: Manifest) -> None:
        def done(failure: ApiError | None) -> None:
            self.warn_if_failed(f"a status: {ref.kind} {ref.key.name}", failure)
            if failure is not None and failure.transient and "nominatedNodeName" in status and self._exists(ref):
                self._timers.after(_REPEAT_NOMINATION, lambda: self._send(ref, status | self._next[ref.uid]))
            elif (following := self._next.pop(ref.uid)) and following != status:
                self._send(ref, following)

        self._next[ref.uid] = {}
        self._writer.submit(Lane.STATUS, partial(writes.set_status, ref, status), done)

    def _create_event(self, pod: Ref, event: RecordEvent, time: int, request: Request) -> None:
        name = f"{pod.name[:200].rstrip('.-')}.{next(self._event_numbers):x}"
        named = {"namespace": pod.namespace, "name": pod.name, "uid": pod.uid}
        manifest = {
            "apiVersion": "events.k8s.io/v1",
            "kind": "Event",
            "metadata": {"namespace": pod.namespace, "name": name},
            "eventTime": self._clock.timestamp(time),
            "reportingController": self._name[:63].rstrip(".-"),
            "reportingInstance": self._instance,
            "regarding": {"apiVersion": "v1", "kind": "Pod", **named},
            "action": _ACTIONS.get(event.reason, "Scheduling"),
            "type": event.type,
            "reason": event.reason,
            "note": event.note,
        }
        writes.create_event(manifest, request)
