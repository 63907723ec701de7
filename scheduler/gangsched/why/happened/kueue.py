"""Kueue's eviction of a dumped job, from the conditions of its Workload or the event on the job."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import cached_property

from gangsched.manifests.facts import items_at, text_at
from gangsched.why.happened.removers import Removal, sentence
from gangsched.why.happened.times import parsed
from gangsched.why.happened.traces import Traces
from gangsched.why.state.jobs import name_of_key

SUSPENDS = "Kueue stops all its pods. That uses none of the job's retries."
_PREEMPTED = re.compile(r"Preempted to accommodate a workload \(UID: ([^,)]*)[^)]*\)(?: due to ([^;]*))?")
_PREVIOUSLY = "Previously: "
"""Kueue puts it before the message of the Evicted condition when it reserves quota again."""


class KueueEvictions:
    def __init__(self, traces: Traces) -> None:
        self._traces, self._facts = traces, traces.given.facts

    def of(self, keys: Sequence[str]) -> Removal | None:
        """The latest eviction of the job that has one of these keys."""
        events = (event for key in keys for event in self._traces.of_others.get(key, ()) if event.reason == "Stopped")
        stops = {event.message: event.time for event in sorted(events, key=lambda each: each.time)}
        for key in keys:
            for each in items_at(self._facts.manifest(f"Workload/{key}"), "status", "conditions"):
                message = text_at(each, "message")
                if each.get("type") == "Evicted" and each.get("status") == "True":
                    return self._removal(message or text_at(each, "reason"), text_at(each, "lastTransitionTime"))
                if each.get("type") == "Evicted" and message.startswith(_PREVIOUSLY):
                    message = message.removeprefix(_PREVIOUSLY)
                    return self._removal(message, stops.get(message, ""))
        latest = max(filter(_PREEMPTED.match, stops), key=stops.__getitem__, default=None)
        return None if latest is None else self._removal(latest, stops[latest])

    def _removal(self, message: str, time: str) -> Removal:
        by, text = "", sentence(f"Kueue evicted it: {message}")
        if preempted := _PREEMPTED.match(message):
            by = self._jobs.get(preempted[1], "")
            motive = f", due to {preempted[2]}" if preempted[2] else ""
            text = f"Kueue preempted it for {by or f'a Workload that the input lacks (UID {preempted[1]})'}{motive}."
        return Removal(cause="kueue", text=text, gist="an eviction by Kueue", time=parsed(time), by=by)

    @cached_property
    def _jobs(self) -> dict[str, str]:
        """The name of each Workload's job, by the Workload's uid."""
        return {
            text_at(self._facts.manifest(key), "metadata", "uid"): str(name_of_key(key.removeprefix("Workload/")))
            for key in self._facts.keys("Workload")
        }
