"""Vary the jobs of a trace for an experiment: another load, or a random resample."""

from __future__ import annotations

import random
from collections.abc import Callable, Sequence
from fractions import Fraction
from numbers import Real
from operator import itemgetter
from typing import Literal, get_args

from attrs import evolve, field, frozen

from gangsched.documents.errors import found, invalid, not_one_of
from gangsched.traces.tables.jobs import Job
from gangsched.traces.times import DAY
from gangsched_framework.errors import whole

LEAST_LOAD, MOST_LOAD = 0.01, 1000
LONGER_WAITS = "drawing jobs with replacement lengthens waits; --resample weeks keeps the load"

Resample = Literal["jobs", "weeks", "days", "none"]
PERIODS = {"weeks": 7 * DAY, "days": DAY}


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
    many jobs as the table has, with replacement. Each keeps its arrival time, so copies arrive in a burst. ``none``
    leaves the jobs as they are, for a seed that varies only the outages.
    """

    load: float = field(default=1.0, converter=_load)
    seed: int | None = field(default=None, converter=_seed)
    resample: str = field(default="jobs", converter=_resample)

    @property
    def resamples(self) -> bool:
        return self.seed is not None and self.resample != "none"

    @property
    def draws_jobs(self) -> bool:
        return self.seed is not None and self.resample == "jobs"

    @property
    def changes_jobs(self) -> bool:
        return self.resamples or self.load != 1

    def apply(self, jobs: list[Job]) -> list[Job]:
        """The varied jobs, in order of arrival.

        ``jobs`` must be in that order too, and may be changed. Raises InputError.
        """
        if not self.changes_jobs:
            return jobs
        varied = []
        for number, (index, time) in enumerate(self.arrivals([job.submit for job in jobs]), start=1):
            job = evolve(jobs[index]) if self.draws_jobs else jobs[index]
            job.submit, job.recorded_wait = time, None  # the recorded waits belong to the original workload
            if self.resamples:
                job.number = number
            varied.append(job)
        return varied

    def arrivals(self, times: Sequence[int]) -> list[tuple[int, int]]:
        """Each varied job as its index in the sorted arrival ``times``, with its new time. They are sorted too."""
        chosen = list(enumerate(times))
        if self.resamples and times:
            draw = random.Random(self.seed).random  # only random() gives the same sequence in every Python version
            if self.resample == "jobs":
                chosen = sorted(chosen[int(draw() * len(times))] for _ in times)
            else:
                chosen = sorted(enumerate(self._shuffled(times, draw)), key=itemgetter(1))
        faster, slower = Fraction(str(self.load)).as_integer_ratio()
        return [(index, time * slower // faster) for index, time in chosen]

    def _shuffled(self, times: Sequence[int], draw: Callable[[], float]) -> list[int]:
        """Shuffle whole weeks or days, counted from the first job. The last period is incomplete, so it stays last."""
        first, period = times[0], PERIODS[self.resample]
        count = (times[-1] - first) // period
        if count < 2:
            shorter = "days" if times[-1] - first >= 2 * DAY else "jobs"
            raise invalid(f"the trace has fewer than two whole {self.resample} to shuffle; use --resample {shorter}")
        places = [*sorted(range(count), key=lambda _: draw()), count]
        moves = [(place - own) * period for own, place in enumerate(places)]
        return [time + moves[(time - first) // period] for time in times]
