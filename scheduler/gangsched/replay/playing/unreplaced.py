"""Finds the jobs of a program's engine that have failed, because nothing has replaced their lost pods.

A replay replaces each victim or fails its job at once. An engine does neither for a pod without an owner, since the
program may be that pod's controller. So only a result can say that such a job has failed, and a later one may differ.
"""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.host.api_server import ApiServer
from gangsched.host.jobs.edits import has_enough_pods
from gangsched.host.jobs.submitted_job import POD_LOST, JobEnd, SubmittedJob
from gangsched.host.observer import Observer
from gangsched_framework.objects import ClusterObject, Pod


class Unreplaced(Observer):
    """Notes when a job was left with too few pods for its minimum, until it has enough again."""

    def __init__(self, api: ApiServer) -> None:
        self._records = api.job_records
        self._clock = api.jobs.core.clock
        self._short_since: dict[SubmittedJob, int] = {}
        self._changed: dict[SubmittedJob, None] = {}  # in this instant
        self._victims: set[str] = set()  # the UIDs of those that have yet to leave
        self._lacks_victim: set[SubmittedJob] = set()

    def evicting(self, victim: Pod) -> None:
        self._victims.add(victim.uid)

    def replaced(self, old: Pod, new: Pod) -> None:
        self._victims.discard(old.uid)

    def lost(self, pod: Pod) -> None:
        if (job := self._records.of_pod(pod)) is not None:
            self._short_since.setdefault(job, self._clock.time)
            self._changed[job] = None
            if pod.uid in self._victims:
                self._lacks_victim.add(job)
        self._victims.discard(pod.uid)

    def applied(self, obj: ClusterObject) -> None:
        """A new pod, or a lower minimum, may let a job go on."""
        if not self._short_since:
            return
        key = obj.group_key if isinstance(obj, Pod) else getattr(obj, "key", None)
        member = None if key is None else self._records.member(key)
        if member is not None and member.job in self._short_since:
            self._changed[member.job] = None

    def end_instant(self) -> None:
        for job in self._changed:
            if job.pods and has_enough_pods(job.root):
                del self._short_since[job]
                self._lacks_victim.discard(job)
        self._changed.clear()

    def given_up(self) -> list[SubmittedJob]:
        """Return the jobs that cannot go on because a victim has not returned. In a replay, they could resume."""
        return [job for job in self._short_since if job in self._lacks_victim and job.time_of("succeeded") is None]

    def failures(self) -> Iterator[tuple[SubmittedJob, JobEnd]]:
        """Yield each job that has failed in this way, with its end."""
        for job, time in self._short_since.items():
            if not job.is_end_final and job.time_of("succeeded") is None:
                yield job, JobEnd(time, "failed", POD_LOST)
