"""Fits the events of a trace, above all those of ``gangsched record``, to the scheduler that replays them."""

from __future__ import annotations

from collections.abc import Iterator

from attrs import evolve

from gangsched.api import Engine
from gangsched.engine.inspection import Inspector
from gangsched.manifests.groups import COSCHEDULING_API
from gangsched.traces.events import EventSource, Identity, TraceEvent
from gangsched_framework.objects import Pod, PodGroup
from gangsched_framework.volcano.tiers import VOLCANO


def for_engine(source: EventSource, engine: Engine, policy: str | None) -> Iterator[TraceEvent]:
    """The events of any trace. They are changed only in a recording, or to make a named policy take effect."""
    if source.header.recorded:
        return _routed(_with_group_priorities(source.events()), engine, policy)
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


def _with_group_priorities(events: Iterator[TraceEvent]) -> Iterator[TraceEvent]:
    """A coscheduling PodGroup has no priority of its own. It takes that of its first pod."""
    priorities: dict[Identity, int] = {}
    without_pods: dict[Identity, PodGroup] = {}
    for event in events:
        obj = event.obj
        if obj is None:
            priorities.pop(event.identity, None)
            without_pods.pop(event.identity, None)
        elif isinstance(obj, PodGroup) and obj.api_group == COSCHEDULING_API:
            event = evolve(event, obj=evolve(obj, priority=priorities.get(event.identity)))
            if event.identity not in priorities:
                without_pods[event.identity] = obj
        elif isinstance(obj, Pod) and obj.group_name:
            identity = Identity("PodGroup", obj.namespace, obj.group_name)
            priorities.setdefault(identity, obj.priority)
            if (group := without_pods.pop(identity, None)) is not None:
                yield TraceEvent(event.time, event.line, "update", identity, evolve(group, priority=obj.priority))
        yield event
