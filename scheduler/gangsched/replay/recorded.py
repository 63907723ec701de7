"""Fits the events of a trace, above all those of ``gangsched record``, to the scheduler that replays them."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from gangsched.api import Engine
from gangsched.engine.inspection import Inspector
from gangsched.traces.events import EventSource, TraceEvent
from gangsched_framework.objects import Pod
from gangsched_framework.volcano.tiers import VOLCANO


def for_engine(source: EventSource, engine: Engine, policy: str | None) -> Iterator[TraceEvent]:
    """The events of any trace. They are changed only in a recording, or to make a named policy take effect."""
    if source.header.recorded:
        return _routed(source.events(), engine, policy)
    return _routed(source.events(), engine, policy) if policy and source.header.format == "native" else source.events()


def _routed(events: Iterator[TraceEvent], engine: Engine, policy: str | None) -> Iterator[TraceEvent]:
    """With a policy or a Volcano configuration, that schedules every pod.

    Otherwise a pod keeps a schedulerName that the engine serves, and the first profile takes the rest.
    """
    sessions = engine.config.volcano is not None and policy in (None, VOLCANO)
    scheduler = VOLCANO if sessions else engine.config.profiles[0].scheduler_name
    served = {scheduler} if sessions else {*Inspector(engine.core).profiles, *(() if policy else (VOLCANO,))}
    for event in events:
        if isinstance(event.obj, Pod) and event.obj.scheduler_name not in served:
            event = evolve(event, obj=evolve(event.obj, scheduler_name=scheduler))
        yield event
