"""Decides which jobs the times of a comparison cover, so that its verdict, table and effects use the same figures."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from gangsched.experiments.judging.figures import Figures, Measured
from gangsched.experiments.judging.pairing import Pair


class Coverage(NamedTuple):
    """How the times of some runs treat their unserved jobs. Goals have rules of their own.

    ``is_at_stop`` means that ``until`` stopped the runs at one time while jobs waited. Such a job may yet start, and
    its wait up to the stop can be compared.

    ``only_served`` means that each run's times leave out its unserved jobs. A job that starts in no run is queued until
    each replay ends, which says nothing about the change and can drown out all other jobs.
    """

    is_at_stop: bool = False
    only_served: bool = False

    def applied_to(self, figures: Figures) -> Figures:
        """Return the figures of a replay with the times that the comparison goes by."""
        if self.only_served:
            return figures.with_each_row(Measured.with_times_of_served_jobs)
        return figures.with_each_row(Measured.with_times_of_all_jobs) if self.is_at_stop else figures


def coverage_of(runs: Sequence[Figures], resamples: Sequence[Sequence[Figures]]) -> Coverage:
    """Return the coverage for these runs, of which the first is the baseline. ``resamples`` has an item for each run.

    All runs share one coverage, because a table shows only one figure for the baseline.
    """
    first, *later = (run.whole for run in runs)
    # A run that serves a job which the baseline starves would alone count that job's wait, and so seem to lose.
    serves_other_jobs = any(Pair(each, first).newly_unserved for each in later)
    shares_unserved = not serves_other_jobs and any(_share_unserved_jobs(first, each) for each in later)
    stops = {run.whole.stop for run in runs if run.whole.stop is not None or run.whole.waiting_jobs}
    replays = [runs, *zip(*resamples, strict=False)]  # a sweep's failed resamples leave unequal numbers
    has_waiting_jobs = any(each.whole.waiting_jobs for of_runs in replays for each in of_runs)
    if len(stops) != 1 or None in stops or not has_waiting_jobs:
        return Coverage(only_served=shares_unserved)
    return Coverage(is_at_stop=True, only_served=shares_unserved and all(map(_keep_same_jobs_waiting, replays)))


def _share_unserved_jobs(before: Measured, after: Measured) -> bool:
    """Return whether two runs serve equally many jobs, but not none, and some job is unserved in both."""
    serves_any = len(before.unserved_jobs) < before.metrics.get("jobs", 0)
    return serves_any and before.unserved == after.unserved and bool(Pair(before, after).stuck_in_both)


def _keep_same_jobs_waiting(of_runs: Sequence[Figures]) -> bool:
    """Return whether the same jobs wait in each run and have never started, so that their waits are equal."""
    waiting = {frozenset(run.whole.waiting_jobs) for run in of_runs}
    return len(waiting) == 1 and not any(job.is_stopped for job in waiting.pop())
