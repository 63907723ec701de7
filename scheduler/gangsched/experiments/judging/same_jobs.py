"""Finds out whether two runs have replayed the same jobs, although their tables of jobs may differ."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence

from gangsched.experiments.run import Run
from gangsched.replay.results.tables import Row

_WORKLOAD = re.compile("(job_)*workload")
_OF_A_JOB = ("queue", "priority", "pods", "gpus", "cpus", "duration")


def have_same_jobs(one: Run, other: Run) -> bool:
    """Return whether the same jobs were submitted to both runs, at the same times.

    The trace's digest cannot decide that alone. ``--load`` makes other jobs of one file, a compressed file has another
    digest, and only a run folder has one.
    """
    digests = {one.trace_sha256, other.trace_sha256} - {None}
    if len(digests) > 1:
        return _described(one) == _described(other)
    if _replay_one_history(one, other):
        return True
    # The rows of an old run folder do not name their workloads, so they can match only one by one.
    return _are_close(_arrivals(one), _arrivals(other)) or _are_close(_submissions(one), _submissions(other))


def _described(run: Run) -> Counter[tuple[object, ...]]:
    """Count the jobs by arrival and size. A pod that follows the end of another of its workload has no own arrival.

    Other later rows keep their time, because two files may well differ in when they update a workload.
    """
    column = _workload_column(run.whole_rows)
    ends = {(job[column], job["finished"]) for job in run.whole_rows if job.get(column)}

    def arrival(job: Row) -> object:
        return None if (job.get(column), job["created"]) in ends else job["created"]

    return Counter((arrival(job), *map(job.get, _OF_A_JOB)) for job in run.whole_rows)


def _replay_one_history(*runs: Run) -> bool:
    """True if the runs replay the same part of one cluster's history.

    Their arrivals may still differ. The scheduler decides which pods form a job, and when a Job creates its next pod.
    """
    parts = {(run.summary["trace"].get("name"), run.options.get("until")) for run in runs}
    return len(parts) == 1 and all(run.summary["trace"].get("recorded") for run in runs)


def _arrivals(run: Run) -> list[float]:
    return [job["created"] for job in run.whole_rows]


def _submissions(run: Run) -> list[float]:
    """Return the arrival of each workload, and of each job outside a workload.

    A workload's later rows are results, and not input. The policy decides when a Job or a rollout gets to create its
    next pod, and the release decides which pods are one row.
    """
    column = _workload_column(run.whole_rows)
    alone: list[float] = []
    firsts: dict[str, float] = {}
    for job in run.whole_rows:  # they are in the order of arrival
        if workload := job.get(column):
            firsts.setdefault(workload, job["created"])
        else:
            alone.append(job["created"])
    return [*alone, *firsts.values()]


def _workload_column(jobs: Sequence[Row]) -> str:
    """The last match is ours, since a trace's own column of that name comes first."""
    matches = [name for job in jobs[:1] for name in job if _WORKLOAD.fullmatch(name)]
    return matches[-1] if matches else "workload"


def _are_close(ours: Sequence[float], theirs: Sequence[float]) -> bool:
    """A run folder may round the times, and ``--resample chance`` delays them, so allow a second."""
    return len(ours) == len(theirs) and all(abs(a - b) < 1 for a, b in zip(sorted(ours), sorted(theirs), strict=True))
