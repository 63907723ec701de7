"""Tells the jobs that still ran when a plain table was exported from those whose end the log has lost."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from gangsched.traces.tables.columns import normal
from gangsched.traces.tables.jobs import PARTITION_LIMIT, UNLIMITED, Job
from gangsched.traces.tables.slurm import is_runaway

_STATE_COLUMN = re.compile(r"(job|pod|task)?(state|status|phase)")
_RUNNING = re.compile(r"r|runs?|started|(?!not|inactive).*(running|active|inprogress|executing|suspended)")
"""A state without case and punctuation, such as Slurm's ``R``, LSF's ``RUN`` or ``JOB_STATE_RUNNING``."""


def state_columns(header: Sequence[str]) -> list[int]:
    """Return the positions of the columns that hold a job's state."""
    return [at for at, name in enumerate(header) if _STATE_COLUMN.fullmatch(normal(name))]


def may_be_running(states: Iterable[str]) -> bool:
    """Whether each of a row's states says that its job runs. A row without a state may be running too."""
    return all(_RUNNING.fullmatch(normal(state)) for state in states)


def usual_limit(jobs: Iterable[Job]) -> int:
    """Return the duration that 99 % of the finished jobs keep to."""
    durations = sorted(job.duration for job in jobs if job.duration is not None)
    return durations[len(durations) * 99 // 100] if durations else 0


def has_lost_its_end(job: Job, usual: int) -> bool:
    """Whether a job that lasts until the table's end runs far beyond its time limit, or else beyond the ``usual`` one.

    Keeping every such row is wrong: one lost end in a hundred adds about half to the load of a month.
    """
    has_limit = job.time_limit not in (None, UNLIMITED, PARTITION_LIMIT)
    return is_runaway(job.duration, job.time_limit if has_limit else usual)
