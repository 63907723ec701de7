"""Counts the time below full size from the runs of a job's pods, where the host has no record of the whole job.

That is so for a training job without a gang. The rule is that of ``SubmittedJob``. Times are in nanoseconds.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from gangsched.replay.playing.ledger import PeersRecord, PodRecord
from gangsched.replay.results.records import BelowFullSize, Span


class _Change(NamedTuple):
    """At ``time``, the job gains so many pods that run or are done, and so many pods of any state.

    ``paused`` counts those of the ``present`` pods that are on lost nodes.
    """

    time: int
    present: int = 0
    size: int = 0
    paused: int = 0


def below_full_size(job: PeersRecord, runs: Sequence[PodRecord], queued: Sequence[Span], end: int) -> BelowFullSize:
    """Return how long pods waited, paused or were lost before ``end``, apart from the spans that were ``queued``."""
    changes = [*_changes(runs), *_pauses(job), *(_Change(time) for span in queued for time in span), _Change(end)]
    spans = iter(queued)
    span = next(spans, None)
    plain = weighted = present = size = paused = 0
    for change, following in pairwise(sorted(changes)):
        present += change.present
        size += change.size
        paused += change.paused
        working = 0 if paused and present - paused < job.needs else present - paused
        while span is not None and span.end <= change.time:
            span = next(spans, None)
        is_queued = span is not None and span.start <= change.time
        elapsed = following.time - change.time  # until an instant's last change, the counts may even be negative
        if elapsed and change.time < end and working < size and not is_queued:
            plain += elapsed
            weighted += elapsed - elapsed * working // size  # rounded like the clock's progress
    return BelowFullSize(plain, weighted)


def _pauses(job: PeersRecord) -> Iterator[_Change]:
    for pause in job.pauses:
        yield _Change(pause.since, paused=1)
        ends = [time for time in (pause.until, pause.pod.finished, pause.pod.gone) if time is not None]
        if ends:
            yield _Change(min(ends), paused=-1)


def _changes(runs: Sequence[PodRecord]) -> Iterator[_Change]:
    """A pod that has succeeded stays present. One that is lost for good still counts towards the size."""
    for run in runs:
        yield _Change(run.created, size=1)
        if run.bound is not None:
            yield _Change(run.bound, present=1)
        if run.gone is not None and run.finished is None:
            yield _Change(run.gone, present=0 if run.bound is None else -1, size=0 if run.lost else -1)
