"""Counts the time queued from the times of a job's pods, where the host has no record of the job.

That is so in a run folder of 0.6.0 or earlier, and for a history's Workload whose pods are scheduled one by one. Times
are in nanoseconds.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from gangsched.replay.results.records import Span

_BEFORE_BINDINGS, _WITH_BINDINGS, _AFTER_BINDINGS = range(3)
_FINISHED, _STOPPED, _BOUND = range(3)


class PodTimes(NamedTuple):
    """One run of a pod. ``deleted`` is when it was evicted, failed or removed before its end."""

    bound: int | None
    finished: int | None
    deleted: int | None


def spans_from_pods(created: int, placed: int | None, minimum: int, pods: Sequence[PodTimes], end: int) -> list[Span]:
    """When a PodGroup or a plain pod was in line. ``end`` is its own end, or else that of the replay.

    The first span is the wait for its first start, and may be empty. Each later one follows an eviction or a failure.
    """
    if placed is None:
        gone = [pod.deleted for pod in pods if pod.deleted is not None]
        left = min(end, max(gone)) if gone and len(gone) == len(pods) else end
        return [Span(created, max(created, left))]
    spans = [Span(created, placed)]
    running = missing = since = 0
    for time, _, change in sorted(_changes(pods)):
        if change == _STOPPED and time >= placed and (missing or running <= minimum):
            since, missing = since if missing else time, missing + 1
        elif change == _BOUND and missing:
            missing -= 1
            if not missing and since < time:
                spans.append(Span(since, time))
        running += 1 if change == _BOUND else -1
    # A job that never gets its minimum back is in line only while a pod waits. Otherwise it has failed or was deleted.
    if missing and since < (left := min(end, max(_end_of_wait(pod, end) for pod in pods))):
        spans.append(Span(since, left))
    return spans


def _changes(pods: Iterable[PodTimes]) -> Iterable[tuple[int, int, int]]:
    """Each start and end of a pod, as its time, its order within that instant, and what happened."""
    for bound, finished, deleted in pods:
        if bound is not None:
            yield bound, _WITH_BINDINGS, _BOUND
            ended, change = (deleted, _STOPPED) if finished is None else (finished, _FINISHED)
            if ended is not None:
                yield ended, _BEFORE_BINDINGS if ended > bound else _AFTER_BINDINGS, change


def _end_of_wait(pod: PodTimes, end: int) -> int:
    return next(time for time in (pod.bound, pod.deleted, end) if time is not None)
