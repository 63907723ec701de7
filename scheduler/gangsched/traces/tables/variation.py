"""Vary the jobs of a table for an experiment: another load, or a random resample."""

from __future__ import annotations

import random
from collections.abc import Callable
from fractions import Fraction
from numbers import Real
from operator import attrgetter
from typing import Literal, get_args

from attrs import evolve, field, frozen

from gangsched.documents.errors import found, invalid, not_one_of
from gangsched.traces.tables.jobs import Job
from gangsched.traces.times import DAY
from gangsched_framework.errors import whole

LEAST_LOAD, MOST_LOAD = 0.01, 1000

Resample = Literal["jobs", "weeks", "days"]
_PERIODS = {"weeks": 7 * DAY, "days": DAY}


def _load(value: object) -> float:
    if not isinstance(value, Real) or not LEAST_LOAD <= float(value) <= MOST_LOAD:
        raise found(repr(value), f"a factor from {LEAST_LOAD} to {MOST_LOAD}", "load")
    return float(value)


def _seed(value: object) -> int | None:
    return None if value is None else whole("seed", value, "any size")


def _resample(value: str) -> str:
    if value not in get_args(Resample):
        raise not_one_of(str(value), get_args(Resample), "resample")
    return value


@frozen
class Variation:
    """``load`` divides every arrival time. A ``seed`` resamples the jobs, in the way that ``resample`` names.

    ``weeks`` and ``days`` shuffle whole periods, which keeps every job and the load of each period. ``jobs`` draws as
    many jobs as the table has, with replacement. Each keeps its arrival time, so copies arrive in a burst.
    """

    load: float = field(default=1.0, converter=_load)
    seed: int | None = field(default=None, converter=_seed)
    resample: str = field(default="jobs", converter=_resample)

    def apply(self, jobs: list[Job]) -> list[Job]:
        """The varied jobs, in order of arrival.

        ``jobs`` must be in that order too, and may be changed. Raises InputError.
        """
        if self.seed is not None and jobs:
            draw = random.Random(self.seed).random  # only random() gives the same sequence in every Python version
            if self.resample == "jobs":
                jobs = [evolve(jobs[index]) for index in sorted(int(draw() * len(jobs)) for _ in jobs)]
            else:
                self._shuffle(jobs, draw)
            for number, job in enumerate(jobs, start=1):
                job.number = number
        if self.seed is not None or self.load != 1:
            faster, slower = Fraction(str(self.load)).as_integer_ratio()
            for job in jobs:  # the recorded waits belong to the original workload
                job.submit, job.recorded_wait = job.submit * slower // faster, None
        return jobs

    def _shuffle(self, jobs: list[Job], draw: Callable[[], float]) -> None:
        """Shuffle whole weeks or days, counted from the first job. The last period is incomplete, so it stays last."""
        first, period = jobs[0].submit, _PERIODS[self.resample]
        count = (jobs[-1].submit - first) // period
        if count < 2:
            shorter = "days" if jobs[-1].submit - first >= 2 * DAY else "jobs"
            raise invalid(f"the trace has fewer than two whole {self.resample} to shuffle; use --resample {shorter}")
        places = [*sorted(range(count), key=lambda _: draw()), count]
        for job in jobs:
            own = (job.submit - first) // period
            job.submit += (places[own] - own) * period
        jobs.sort(key=attrgetter("submit"))
