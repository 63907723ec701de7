"""Reads the events of a file in batches. The reader is much slower if the engine runs between any two of them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import islice

from gangsched.traces.complaints import Complaints
from gangsched.traces.events import TraceEvent
from gangsched_framework.errors import GangschedError

BATCH = 512


def read_ahead(events: Iterator[TraceEvent], complaints: Complaints, until: int | None) -> Iterator[TraceEvent]:
    """Yield ``events``, and report each fault when its turn comes, as if they were read one by one.

    A batch ends at the first event after ``until``, so that no warning is about a line that the replay never reaches.
    """
    while True:
        batch: list[TraceEvent | Callable[[], None]] = []
        try:
            with complaints.deferred(batch.append):
                for event in islice(events, BATCH):
                    batch.append(event)
                    if until is not None and event.time > until:
                        break
        except GangschedError:
            yield from _in_turn(batch)
            raise
        if not batch:
            return
        yield from _in_turn(batch)


def _in_turn(batch: list[TraceEvent | Callable[[], None]]) -> Iterator[TraceEvent]:
    for event_or_report in batch:
        if isinstance(event_or_report, TraceEvent):
            yield event_or_report
        else:
            event_or_report()
