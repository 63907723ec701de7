"""Delays each job's arrival by under a second, as a real control plane does."""

from __future__ import annotations

import random
from collections.abc import Iterable, Iterator
from heapq import heappop, heappush

from attrs import evolve

from gangsched.manifests.kueue.store import is_of_kueue
from gangsched.manifests.reading.own_annotations import JOB
from gangsched.traces.events import TraceEvent
from gangsched.traces.history.owners import controller_key
from gangsched.traces.times import SECOND
from gangsched_framework.objects import EntityKey, Group, Pod


def with_delays(events: Iterable[TraceEvent], seed: int) -> Iterator[TraceEvent]:
    """Yield the trace's events in order of time, with each job's arrival delayed by a random time below a second.

    The delays imitate the latency of a real control plane. All pods and groups of one job get the same delay.

    No arrival is delayed past the trace's next update or deletion, because that update or deletion may refer to the
    arriving object.
    """
    draw = random.Random(f"delays {seed}").random
    parents: dict[EntityKey, EntityKey] = {}
    delays: dict[object, int] = {}  # of the jobs that still have an event in `delayed`
    delayed: list[tuple[int, int, TraceEvent]] = []
    for order, event in enumerate(events):
        while delayed and (event.verb != "add" or delayed[0][0] <= event.time):
            time, _, arrival = heappop(delayed)
            yield evolve(arrival, time=min(time, event.time))
        if not delayed:
            delays.clear()
        if event.verb == "add" and (job := _job_of(event, parents)) is not None:
            if job not in delays:
                delays[job] = int(draw() * SECOND)
            heappush(delayed, (event.time + delays[job], order, event))
        else:
            yield event
    yield from (evolve(arrival, time=time) for time, _, arrival in sorted(delayed))


def _job_of(event: TraceEvent, parents: dict[EntityKey, EntityKey]) -> object:
    """Return a key that all events of one job share, or None if the event submits no work."""
    obj, manifest = event.obj, event.manifest
    if manifest is not None:
        makes_no_pods = manifest.is_class or manifest.has_listed_pods or is_of_kueue(manifest.content)
        return None if makes_no_pods else event.identity
    if isinstance(obj, Pod) and obj.node_name:
        return None
    if isinstance(obj, Group):
        root = parents.get(obj.parent_key, obj.parent_key) if obj.parent_key else obj.key
        if obj.parent_key:
            parents[obj.key] = root
        return root
    if isinstance(obj, Pod) and obj.group_key:
        return parents.get(obj.group_key, obj.group_key)
    return (obj.annotations.get(JOB) or controller_key(obj) or obj.key) if isinstance(obj, Pod) else None
