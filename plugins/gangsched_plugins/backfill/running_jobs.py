"""The running jobs of one profile, by the time at which they end."""

from __future__ import annotations

from itertools import takewhile

from attrs import define, field
from sortedcontainers import SortedList

from gangsched_framework.backfill import Request, request_of
from gangsched_framework.durations import FOREVER
from gangsched_framework.handle import Handle
from gangsched_framework.job_rules import has_minimum
from gangsched_framework.objects import POD, EntityKey, Pod
from gangsched_plugins.backfill.run_times import RunTimes
from gangsched_plugins.backfill.running import PodChanges, start_of

_Rank = tuple[int, int, int, EntityKey]
"""A job's end, its arrival, its ``Ties.rank`` and its key."""


@define(eq=False)
class RunningJob:
    """``pods`` holds each pod on a node by its key, with its row and its request."""

    pods: dict[str, tuple[Pod, int, Request]] = field(factory=dict)
    rank: _Rank | None = None


class RunningJobs:
    """A job is a plain pod or a tree of groups. It ends when its last pod does. Call ``refresh`` before use."""

    def __init__(self, handle: Handle, scheduler_name: str, times: RunTimes) -> None:
        self._handle, self._times = handle, times
        self._scheduler_name = scheduler_name
        self._changes = PodChanges(handle.snapshot.table, times)
        self._jobs: dict[EntityKey, RunningJob] = {}
        self._job_of: dict[str, EntityKey] = {}
        self._ranks: SortedList[_Rank] = SortedList()

    def __contains__(self, key: EntityKey) -> bool:
        return key in self._jobs

    def refresh(self) -> None:
        self._times.pods_moved()
        changed: dict[EntityKey, RunningJob] = {}
        for key, row, pod in self._changes.read(self._job_of):
            if (root := self._job_of.pop(key, None)) is not None:
                changed[root] = self._jobs[root]
                del changed[root].pods[key]
            if pod is None or pod.scheduler_name != self._scheduler_name:
                continue
            root = pod.entity_key if pod.group_key is None else self._handle.forest.root(pod.group_key)
            if root is None:  # its group may not have arrived yet
                self._changes.again[key] = row
                continue
            self._job_of[key] = root
            changed[root] = self._jobs.setdefault(root, RunningJob())
            changed[root].pods[key] = pod, row, request_of(pod.usage.requested)
        for root, job in changed.items():
            self._rerank(root, job)

    def _rerank(self, root: EntityKey, job: RunningJob) -> None:
        if job.rank is not None:
            self._ranks.remove(job.rank)
        pods = [pod for pod, _, _ in job.pods.values()]
        if not pods:
            del self._jobs[root]
            return
        now = self._handle.clock.time
        end = max(self._times.expected_end(pod, row, start_of(pod, now)) for pod, row, _ in job.pods.values())
        forest = self._handle.forest
        source = forest.group(root) or pods[0]
        job.rank = end, source.creation_timestamp, forest.ties.rank(source), root
        self._ranks.add(job.rank)

    def longer_than(self, key: EntityKey, duration: int) -> list[RunningJob]:
        """The possible victims of a waiting job, last end first.

        A victim must end later than the waiting job, including that job's own running pods. Otherwise two partly
        running jobs could evict each other for ever.
        """
        own = self._jobs[key].rank if key in self._jobs else None
        end = max(self._handle.clock.time + duration, 0 if own is None else own[0])
        later = takewhile(lambda rank: rank[0] > end, reversed(self._ranks))
        return [self._jobs[root] for time, _, _, root in later if time < FOREVER and self._can_restart(root)]

    def _can_restart(self, key: EntityKey) -> bool:
        """False for a gang that would be below its minimum for good, because some of its pods have finished."""
        if key.kind == POD:
            return True
        forest = self._handle.forest
        root = forest.group(key) if forest.root(key) == key else None
        return root is not None and has_minimum(root, forest.child_groups, lambda leaf: len(forest.pods(leaf.key)))
