"""Tells the user why a long replay takes the engine instead of the job-level path."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from gangsched.api import Engine
from gangsched.notes import as_advice
from gangsched.replay.job_level.allow_list import PRESETS
from gangsched.replay.options import ReplayOptions
from gangsched.traces.events import TraceEvent
from gangsched_framework.objects import Group, Pod


def note_engine(options: ReplayOptions, engine: Engine, reason: str) -> None:
    """Say why the replay takes the engine, unless its policy always does."""
    if options.policy in PRESETS or (options.policy is None and engine.config.retry == "on-release"):
        options.note(
            as_advice(
                "this replay takes the full engine, which simulates each pod and is several times slower than "
                f"simulating whole jobs; the replay needs that engine because of {reason}"
            )
        )


def calling_at_job(events: Iterator[TraceEvent], number: int, call: Callable[[], None]) -> Iterator[TraceEvent]:
    """Yield the events, and make the call when the job of this number arrives."""
    jobs = 0
    for event in events:
        yield event
        jobs += _submits_job(event)
        if jobs == number:
            call()
            break
    yield from events


def _submits_job(event: TraceEvent) -> bool:
    if event.verb != "add":
        return False
    if isinstance(event.obj, Pod):
        return not event.obj.group_name
    if isinstance(event.obj, Group):
        return not event.obj.parent_name
    return event.manifest is not None and not event.manifest.is_class
