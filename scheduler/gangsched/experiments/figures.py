"""What a comparison keeps of one replay: its metrics as a whole, and for each value of the column ``by``."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from attrs import frozen

from gangsched.experiments.metrics import measure_jobs
from gangsched.experiments.run import Run
from gangsched.replay.results.tables import Row
from gangsched.replay.results.trees import whole_job_rows

Value = str | float
"""A cell of the column ``by``. An empty cell is ''."""


class Measured(NamedTuple):
    """The metrics of some jobs. ``stopped`` counts those that failed, or that wait for a restart at the end."""

    metrics: Row
    stopped: int = 0

    @property
    def unserved(self) -> int:
        """The jobs whose times cannot be trusted, because their wait or their work has no end."""
        return int(self.metrics["never_placed"]) + self.stopped


@frozen
class Figures:
    whole: Measured
    by: Mapping[Value, Measured]

    @classmethod
    def of(cls, run: Run, metrics: Row, column: str | None) -> Figures:
        """``metrics`` are those of the whole run."""
        jobs = whole_job_rows(run.jobs)
        members: dict[Value, list[Row]] = {}
        for job in jobs if column is not None else ():
            cell = job.get(column or "")
            members.setdefault("" if cell is None else cell, []).append(job)
        by = {
            value: Measured(measure_jobs(own) | {"failed": run.count_failed(own)}, run.count_stopped(own))
            for value, own in members.items()
        }
        return cls(Measured(metrics, run.count_stopped(jobs)), by)

    def row(self, value: Value | None) -> Measured | None:
        """The jobs with this value, or all jobs for None. None if there are no such jobs."""
        return self.whole if value is None else self.by.get(value)

    def metric(self, name: str, value: Value | None = None) -> float | None:
        row = self.row(value)
        return None if row is None else row.metrics.get(name)


def in_order(value: Value) -> tuple[bool, float, str]:
    """A sort key: numbers by size, and then text."""
    return (True, 0, value) if isinstance(value, str) else (False, value, "")
