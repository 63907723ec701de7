"""Says how far the waits of a replay are from the real ones."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from gangsched.documents.columns import duration, grouped
from gangsched.documents.errors import printable
from gangsched.replay.results.records import JobRecord
from gangsched_framework.durations import SECOND


class _Waits(NamedTuple):
    """Nanoseconds, of one job or as a mean."""

    replayed: int
    recorded: int


def match_sentence(jobs: Sequence[JobRecord]) -> str:
    """A sentence that compares replayed and recorded waits, for the jobs that have both. '' if none is recorded."""
    by_queue: dict[str, list[_Waits]] = {}
    unplaced = 0
    for job in jobs:
        if job.recorded_wait is None or job.kind == "orphan":
            continue
        if job.placed is None:
            unplaced += 1
        else:
            by_queue.setdefault(job.queue, []).append(_Waits(job.placed - job.created, job.recorded_wait))
    if not by_queue:
        return "No job that really started was placed in the replay." if unplaced else ""
    overall = _mean([waits for queue in by_queue.values() for waits in queue])
    parts = [f"The replay's mean wait is {_compared(overall)}"]
    if len(by_queue) > 1:
        means = {name: _mean(by_queue[name]) for name in sorted(by_queue)}
        worst = max(means, key=lambda name: abs(means[name].replayed - means[name].recorded))
        if means[worst].replayed != means[worst].recorded:
            parts.append(f"queue {printable(worst)} is furthest off, with {_compared(means[worst])}")
    if unplaced:
        parts.append(f"this leaves out {grouped(unplaced)} that really started and that the replay never placed")
    return "; ".join(parts) + "."


def _mean(waits: Sequence[_Waits]) -> _Waits:
    return _Waits(
        sum(each.replayed for each in waits) // len(waits), sum(each.recorded for each in waits) // len(waits)
    )


def _compared(mean: _Waits) -> str:
    replayed, recorded = duration(mean.replayed), duration(mean.recorded)
    if replayed == recorded:
        return f"{replayed}, as recorded"
    if not mean.recorded or max(mean) < SECOND:  # below a second, a real wait is the control plane's own delay
        return f"{replayed}, against a recorded {recorded}"
    percent = round(100 * abs(mean.replayed - mean.recorded) / mean.recorded)
    side = "above" if mean.replayed > mean.recorded else "below"
    return f"{replayed}, {grouped(percent)} % {side} the recorded {recorded}"
