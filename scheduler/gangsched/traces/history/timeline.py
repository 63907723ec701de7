"""Holds the times that a history shows for one job or pod, in the same form for every kind of history."""

from __future__ import annotations

from typing import NamedTuple

from attrs import define, frozen

from gangsched.manifests.reading.own_annotations import ESTIMATED, RECORDED_QUEUED, RECORDED_WAIT
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import Group, Pod

CONTROL_PLANE_DELAY = 3 * SECOND
"""A real cluster needs up to this long to start a job that need not wait."""
SHORTEST_RUN = SECOND // 2
"""The duration of work that seems to end as it starts, because the times in a list are whole seconds."""


@frozen
class Assumptions:
    """The assumptions that a replay makes about facts that a cluster's history does not record.

    ``seed`` is the random seed for estimating the durations of unfinished jobs. ``resumes`` is True if evicted jobs are
    assumed to have kept their progress.
    """

    seed: int | None = None
    resumes: bool = False


class Recorded(NamedTuple):
    """How long a job waited in the real cluster, kept for comparison with the job's waits in a replay.

    ``wait`` is the time from the job's arrival to its first start. ``queued`` is the total time queued, including the
    time after evictions, and is set only if the job was evicted. Both values are in nanoseconds, and are None if the
    cluster's history does not show them.
    """

    wait: int | None = None
    queued: int | None = None
    is_estimated: bool = False

    @classmethod
    def of(cls, obj: Pod | Group) -> Recorded:
        texts = obj.annotations
        return cls(_time(texts.get(RECORDED_WAIT)), _time(texts.get(RECORDED_QUEUED)), ESTIMATED in texts)

    def annotations(self) -> dict[str, str]:
        texts = {
            RECORDED_WAIT: self.wait,
            RECORDED_QUEUED: self.queued,
            ESTIMATED: "true" if self.is_estimated else None,
        }
        return {key: str(text) for key, text in texts.items() if text is not None}

    def later_by(self, time: int) -> Recorded:
        """Return a copy whose waits are longer by ``time``, as for a job that arrived that much earlier."""
        wait, queued = (None if each is None else max(0, each + time) for each in (self.wait, self.queued))
        return Recorded(wait, queued, self.is_estimated)


def _time(text: str | None) -> int | None:
    return int(text) if text and text.isdecimal() and len(text) < 20 else None


def recorded_of_job(first_pods: list[Recorded], needed: int, *, is_estimated: bool) -> Recorded:
    """Return how long a job waited in the real cluster, given the recorded waits of its pods.

    ``first_pods`` holds each pod's wait, measured from the job's arrival. The job counts as started once ``needed`` of
    these pods had started.

    A Job with more completions than parallelism creates further pods as its earlier pods end. The caller must leave
    those later pods out of ``first_pods``.
    """

    def of_last_needed(times: list[int | None]) -> int | None:
        known = sorted(time for time in times if time is not None)
        return known[needed - 1] if len(known) >= needed else None

    wait = of_last_needed([pod.wait for pod in first_pods])
    if all(pod.queued is None for pod in first_pods):
        return Recorded(wait, None, is_estimated)
    queued = of_last_needed([pod.wait if pod.queued is None else pod.queued for pod in first_pods])
    return Recorded(wait, queued, is_estimated)


@define(kw_only=True)
class Timeline:
    """When a job or pod arrived, started and ended in a history, and how often it was evicted.

    Times are in nanoseconds. They are None if the event has not happened, or if the history does not show it.
    """

    came: int
    admitted: int | None = None
    started: int | None = None
    """This and ``admitted`` are those of the last run. They are None for work that waits at ``seen_until``."""
    ended: int | None = None
    seen_until: int = 0
    """When the history last shows work that has not ended."""
    evictions: int = 0
    """How many runs came before the last."""
    earlier_runs: int | None = 0
    """Their length together."""
    first_started: int | None = None
    """The start of the first of them."""

    def ran(self, *, resumes: bool) -> int:
        """Return the run time, in nanoseconds, that the job is known to need at least.

        If the job ``resumes`` after a restart, that is the sum of all its runs. Otherwise each run starts from zero, so
        it is the length of the last run. If the last run has not ended, the mean length of the earlier runs is used
        when it is greater, because the job did not finish in those runs either.
        """
        end = self.seen_until if self.ended is None else self.ended
        last, earlier = 0 if self.started is None else max(0, end - self.started), self.earlier_runs or 0
        if resumes:
            return earlier + last
        has_whole_run = self.started is not None and self.ended is not None
        return last if has_whole_run else max(last, earlier // max(1, self.evictions))

    def recorded(self, *, is_estimated: bool = False) -> Recorded:
        first_start = self.first_started if self.evictions else self.started
        wait = None if first_start is None else max(0, first_start - self.came)
        if not self.evictions or self.earlier_runs is None:
            return Recorded(wait, None, is_estimated)
        in_line_until = self.seen_until if self.started is None else self.started
        return Recorded(wait, max(wait or 0, in_line_until - self.came - self.earlier_runs), is_estimated)
