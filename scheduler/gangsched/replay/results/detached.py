"""Cuts the links from the records to an engine that goes on, so that a result stays as it was, and can be pickled."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from copy import copy
from functools import cache

from attrs import evolve

from gangsched.host.jobs.submitted_job import JobEnd, Member, SubmittedJob
from gangsched.replay.results.records import JobRecord, NeverPlaced, PodRun, Pods, Records
from gangsched_framework.resources import Resources


def detached(records: Records, failures: Mapping[SubmittedJob, JobEnd]) -> Records:
    """Return the records as they are now, and count the jobs in ``failures`` as failed.

    The records of the jobs are changed in place, because the pods and the evictions refer to them.
    """
    newly_failed = sum(job.submitted in failures and not job.failed for job in records.whole_jobs)
    copy_of = cache(_copy_of)  # the PodGroups of a tree share their job
    for job in dict.fromkeys((*records.jobs, *records.whole_jobs)):
        if job.submitted is not None:
            failure = failures.get(job.submitted)
            job.submitted = copy_of(job.submitted)
            if failure is not None:
                _fail(job, job.submitted, failure)
    return evolve(
        records,
        capacity=dict(records.capacity),
        pods=_ListedPods(records.pods),
        failed=records.failed + newly_failed,
    )


def _copy_of(job: SubmittedJob) -> SubmittedJob:
    twin = copy(job)
    twin.root = Member(job.root.key, twin)  # the engine's own members hold its pods
    twin.queued_again = job.queued_again.copy()
    return twin


def _fail(record: JobRecord, job: SubmittedJob, end: JobEnd) -> None:
    record.failed = True
    job.end = end
    job.queued_since = None


class _ListedPods:
    """Implements ``Pods``, with the answers of the moment at which it is made."""

    def __init__(self, pods: Pods) -> None:
        self._runs = list(pods.runs())
        self._bindings = pods.bindings()
        self._counts = pods.counts()
        self._holdings = list(pods.holdings())
        self._never_placed = pods.never_placed()

    def runs(self) -> Iterator[PodRun]:
        return iter(self._runs)

    def bindings(self) -> dict[str, str]:
        return dict(self._bindings)

    def counts(self) -> tuple[int, int, int]:
        return self._counts

    def holdings(self) -> Iterator[tuple[int, int | None, Resources]]:
        return iter(self._holdings)

    def never_placed(self) -> tuple[NeverPlaced, ...]:
        return self._never_placed
