"""Kueue's eviction of a dumped job, from the conditions of its Workload or the event on the job."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.manifests.dumps.common_fields import condition_of
from gangsched.manifests.reading.unchecked import text_at
from gangsched.why.happened.removers import Removal, eviction_by_kueue, is_kueues_preemption
from gangsched.why.happened.traces import Traces
from gangsched.why.state.times import parsed

SUSPENDS = "Kueue stops all its pods. That uses none of the job's retries."
DELETES = "Kueue deletes the pod, since it cannot suspend one."
_PREVIOUSLY = "Previously: "
"""Kueue puts it before the message of the Evicted condition when it reserves quota again. Some releases repeat it."""


class KueueEvictions:
    def __init__(self, traces: Traces) -> None:
        self._traces, self._facts = traces, traces.given.facts

    def of(self, keys: Sequence[str]) -> Removal | None:
        """The latest eviction of the job that has one of these keys."""
        events = (event for key in keys for event in self._traces.of_others.get(key, ()) if event.reason == "Stopped")
        stops = {event.message: event.time for event in sorted(events, key=lambda each: each.time)}
        for key in keys:
            evicted = condition_of(self._facts.manifest(f"Workload/{key}"), "Evicted")
            message = text_at(evicted, "message")
            if text_at(evicted, "status") == "True":
                return self._removal(message or text_at(evicted, "reason"), text_at(evicted, "lastTransitionTime"))
            if message.startswith(_PREVIOUSLY):
                message = message.rpartition(_PREVIOUSLY)[2]
                return self._removal(message, stops.get(message, ""))
        latest = max(filter(is_kueues_preemption, stops), key=stops.__getitem__, default=None)
        return None if latest is None else self._removal(latest, stops[latest])

    def _removal(self, message: str, time: str) -> Removal:
        return eviction_by_kueue(self._traces, message, parsed(time))
