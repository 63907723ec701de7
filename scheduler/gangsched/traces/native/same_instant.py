"""Lets a workload find an object that it refers to, if a later line of the same instant adds that object."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.traces.events import Identity, TraceEvent
from gangsched_framework.errors import GangschedError


def with_referenced_first(events: Iterator[TraceEvent], kinds: WorkloadKinds) -> Iterator[TraceEvent]:
    """Yield the events, and move those of referenced objects before the first workload of their instant that needs any.

    Only such a workload makes this read ahead, and only to the end of its instant.
    """
    waiting: list[TraceEvent] = []
    deleted: set[Identity] = set()
    try:
        for event in events:
            if waiting and event.time > waiting[0].time:
                yield from waiting
                waiting, deleted = [], set()
            if waiting:
                goes_first = event.verb != "delete" and event.identity not in deleted and _is_referenced(event, kinds)
            else:
                goes_first = event.manifest is None or not kinds.of_manifest(event.manifest.content).referenced_kinds
            if goes_first:
                yield event
            else:
                waiting.append(event)
                if event.verb == "delete":
                    deleted.add(event.identity)
    except GangschedError:
        yield from waiting  # an earlier line may have a fault too
        raise
    yield from waiting


def _is_referenced(event: TraceEvent, kinds: WorkloadKinds) -> bool:
    """A PriorityClass counts too, unless it is the default, which would also reach the workloads that name none."""
    if event.manifest is None or not event.manifest.is_class:
        return False
    is_named_class = event.identity.kind == "PriorityClass" and not event.manifest.content.get("globalDefault")
    return is_named_class or event.identity.kind in kinds.referenced
