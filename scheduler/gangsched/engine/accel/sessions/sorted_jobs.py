"""Keeps waiting jobs in job order from one session to the next."""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterator

from gangsched_framework.accounting.vectors import Vector
from gangsched_framework.volcano import JobInfo, Session
from gangsched_framework.volcano.callbacks import Key
from gangsched_framework.volcano.infos import PENDING


class SortedJobs:
    """Waiting jobs in job order, with cached sort keys.

    The in-tree plugins order a job by its own state and, in drf, by the cluster's total. The session cache removes and
    adds a job whose state has changed, so a key is valid as long as the total is unchanged.
    """

    def __init__(self) -> None:
        self._unsorted: dict[JobInfo, None] = {}
        self._keys: dict[JobInfo, Key] = {}
        self._sorted: list[JobInfo] = []
        self._total: Vector = ()

    def add(self, job: JobInfo) -> None:
        self._unsorted[job] = None

    def remove(self, job: JobInfo) -> None:
        self._unsorted.pop(job, None)
        if job in self._keys:
            del self._sorted[bisect_left(self._sorted, self._keys[job], key=self._keys.__getitem__)]
            del self._keys[job]

    def unchanged(self, session: Session) -> Iterator[JobInfo]:
        """The valid jobs in order, without those in ``session.changed``, whose keys may be out of date."""
        self._sort(session)
        return (job for job in self._sorted if job not in session.changed)

    def _sort(self, session: Session) -> None:
        if session.total != self._total:
            self._unsorted.update(dict.fromkeys(self._sorted))
            self._keys, self._sorted, self._total = {}, [], session.total
        for job in [job for job in self._unsorted if job not in session.changed]:
            del self._unsorted[job]
            if job.phase == PENDING or session.refusal("job_valid", job) is None:  # enqueue needs no valid job
                self._keys[job] = session.job_key(job)
                insort(self._sorted, job, key=self._keys.__getitem__)
