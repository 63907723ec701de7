"""Time queued: all time between a job's arrival and its end in which it lacks its minimum.

Only the times of a job and its pods are needed, so a run folder of any release gives the same result as its replay.
Times are in nanoseconds.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from gangsched.replay.results.records import JobRecord, Span

_COLUMN = re.compile("(job_)*queued")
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


def spans_of_tree(leaves: Sequence[tuple[bool, Sequence[Span]]]) -> list[Span]:
    """When a tree was in line, from whether each of its PodGroups was placed, and that group's spans.

    A tree starts with its first group. It is back in line while any group that had started is.
    """
    started = [spans for placed, spans in leaves if placed]
    arrived = min(spans[0].start for _, spans in leaves)
    if not started:
        return [Span(arrived, max(spans[0].end for _, spans in leaves))]
    later: list[Span] = []
    for span in sorted(span for spans in started for span in spans[1:]):
        if later and span.start <= later[-1].end:
            later[-1] = Span(later[-1].start, max(span.end, later[-1].end))
        else:
            later.append(span)
    return [Span(arrived, min(spans[0].end for spans in started)), *later]


class InLine:
    """When each job of a replay was in line. Every PodGroup of a tree stands for the whole tree."""

    def __init__(self, jobs: Iterable[JobRecord], end: int) -> None:
        self._end = end
        leaves: dict[str, list[tuple[bool, Sequence[Span]]]] = {}
        for job in jobs:
            if job.root:
                leaves.setdefault(job.root, []).append((job.placed is not None, self._own_spans(job)))
        self._trees = {root: spans_of_tree(each) for root, each in leaves.items()}

    def spans(self, job: JobRecord) -> Sequence[Span]:
        """The job's spans in order of time, as ``spans_from_pods`` describes them."""
        return self._trees[job.root] if job.root else self._own_spans(job)

    def total(self, job: JobRecord) -> int:
        if job.placed is not None and not job.in_line and not job.root:  # nearly every job, so make no spans
            return job.placed - job.created
        return length(self.spans(job))

    def _own_spans(self, job: JobRecord) -> Sequence[Span]:
        end = self._end if job.deleted is None else job.deleted
        return job.in_line or spans_from_pods(job.created, job.placed, job.minimum, (), end)


def length(spans: Iterable[Span]) -> int:
    return sum(end - start for start, end in spans)


def queued_column_in(columns: Iterable[str]) -> str:
    """Which of the columns of ``jobs`` holds the time queued."""
    return [name for name in columns if _COLUMN.fullmatch(name)][-1]
