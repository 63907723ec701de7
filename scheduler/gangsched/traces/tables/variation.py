"""Vary the jobs of a table for an experiment: another load, or a random resample."""

from __future__ import annotations

import random
from fractions import Fraction
from numbers import Real

from attrs import evolve, field, frozen

from gangsched.documents.errors import found
from gangsched.traces.tables.reader import Job
from gangsched_framework.errors import whole

LEAST_LOAD, MOST_LOAD = 0.01, 1000


def _load(value: object) -> float:
    if not isinstance(value, Real) or not LEAST_LOAD <= float(value) <= MOST_LOAD:
        raise found(repr(value), f"a factor from {LEAST_LOAD} to {MOST_LOAD}", "load")
    return float(value)


def _seed(value: object) -> int | None:
    return None if value is None else whole("seed", value, "any size")


@frozen
class Variation:
    """``load`` divides every arrival time. A ``seed`` draws as many jobs as the table has, with replacement.

    A drawn job keeps its arrival time, so the daily rhythm and the bursts of similar jobs survive.
    """

    load: float = field(default=1.0, converter=_load)
    seed: int | None = field(default=None, converter=_seed)

    def apply(self, jobs: list[Job]) -> list[Job]:
        """``jobs`` and the result are in order of arrival."""
        if self.seed is not None:
            draw = random.Random(self.seed).random  # the one method that Python keeps the same in every version
            drawn = sorted(int(draw() * len(jobs)) for _ in jobs)
            jobs = [evolve(jobs[index], number=number) for number, index in enumerate(drawn, start=1)]
        if self.load != 1:
            load = Fraction(str(self.load))
            jobs = [evolve(job, submit=job.submit * load.denominator // load.numerator) for job in jobs]
        return jobs
