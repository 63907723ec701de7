"""EASY's reservation, as ``gangsched_plugins.backfill.reservation`` defines it."""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Iterator

from gangsched.replay.job_level.cluster import Cluster, State, after, lowest, slots
from gangsched.replay.job_level.jobs import Job
from gangsched.replay.job_level.shapes import Family, Nodes, PodKind, Shape
from gangsched_framework.durations import FOREVER

End = tuple[int, int, Job]
"""(end, rank, job) of a running job."""


class Reservation:
    """The time and the nodes that EASY reserves for the first waiting job.

    After ``update``, ``time`` is when that job will fit, or FOREVER if no expected job end makes it fit.

    The reservation keeps a copy of the cluster as it will be at a future time, the *horizon*. An update moves the
    horizon, and processes only the jobs that end between the old horizon and the new one.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.time = FOREVER
        self._cluster, self._then = cluster, Cluster(cluster.capacities, {})
        self._ends: list[End] = []
        self._horizon = -1
        self._pending: dict[Job, int] = {}
        """The jobs that the next update must add to the cluster at the horizon (1), or remove from it (-1)."""
        self._first: Shape | None = None
        self._usable = 0
        self._kinds: list[PodKind] = []
        self._spare: list[int] = []
        """For each need of the first job: how many slots at the horizon exceed that need."""
        self._cpu, self._gpus = cluster.free_in_total()
        """The CPU and GPUs that are free at the horizon. Checking these totals first avoids most node checks."""
        self.cpu_beside = self.gpus_beside = 0
        """``may_fit_beside`` is False for a job that needs more CPU or GPUs than these."""

    def started(self, job: Job, expected_end: int) -> None:
        if expected_end < FOREVER:
            insort(self._ends, (expected_end, job.rank, job))
        if expected_end > self._horizon:
            self._pending[job] = 1

    def finished(self, job: Job, expected_end: int) -> None:
        if expected_end < FOREVER:
            del self._ends[bisect_left(self._ends, (expected_end, job.rank, job))]
        if expected_end > self._horizon and not self._pending.pop(job, 0):
            self._pending[job] = -1

    def update(self, first: Shape, now: int) -> None:
        while self._pending:
            self._take_job(*self._pending.popitem())
        if first is not self._first:
            self._first, self._usable, self._kinds = first, first.kinds[0].nodes, [kind for kind, _ in first.needs]
            self._spare = [self._then.slots(kind) - count for kind, count in first.needs]
        ends, at = self._ends, bisect_left(self._ends, (self._horizon + 1,))
        self.time = FOREVER
        while at and min(self._spare) >= 0:
            end, _, job = ends[at - 1]
            if self._cpu - job.milli_cpu < first.cpu or self._gpus - job.gpus < first.gpus:
                self.time = max(end, now)
                break
            at -= 1
            self._take_job(job, 1)
        while at < len(ends) and ends[at][0] <= self.time:
            self._take_job(ends[at][2], -1)
            if min(self._spare) >= 0:  # a job that has overrun its estimate is expected to end at any moment
                self.time = max(ends[at][0], now)
            at += 1
        self._horizon = ends[at - 1][0] if at else -1
        # ``kept`` is a lower bound on the slots that stay free for the first job. It can be less than the job needs,
        # because ``_fit_beside`` may give away ``spare`` slots on each of ``spare`` nodes.
        (kind, count), spare = first.needs[0], self._spare[0]
        kept = max(count + spare - spare * min(spare, len(self._then.nodes)), 0)
        self.cpu_beside, self.gpus_beside = self._cpu - kept * kind.cpu, self._gpus - kept * kind.gpus

    def _take_job(self, job: Job, count: int) -> None:
        self._cpu -= count * job.milli_cpu
        self._gpus -= count * int(job.gpus)
        for at, kind in enumerate(job.shape.kinds):
            self.take(job.nodes[at], kind, count)

    def take(self, node: int, kind: PodKind, count: int) -> None:
        """Add ``count`` pods to the node in the cluster at the horizon."""
        old = self._then.nodes[node]
        new = self._then.take(node, kind, count)
        if self._usable >> node & 1:
            for at, own in enumerate(self._kinds):
                self._spare[at] += slots(new, own) - slots(old, own)

    def spares(self, node: int, kind: PodKind) -> bool:
        """Whether a pod of ``kind`` may still run on the node at ``time`` without delaying the first waiting job."""
        then = self._then.nodes[node]
        for at, own in enumerate(self._kinds if self._usable >> node & 1 else ()):
            if slots(then, own) - slots(after(then, kind, 1), own) > self._spare[at]:
                return False
        return True

    def unreserved(self, kind: PodKind) -> Nodes:
        """The nodes on which a pod of ``kind`` fits now, and may still run at ``time``."""
        return sum(nodes for _, _, nodes in self._groups(kind, -1) if self.spares(lowest(nodes), kind))

    def may_fit_beside(self, other: Family) -> bool:
        """False if a job of the family ``other`` certainly does not fit beside the reservation."""
        for kind, count in other.needs:
            for at, own in enumerate(self._kinds):
                if not self._fit_beside(own, self._spare[at], kind, count):
                    return False
        return True

    def _fit_beside(self, own: PodKind, spare: int, kind: PodKind, missing: int) -> bool:
        """Whether ``missing`` pods of ``kind`` may fit without taking more than ``spare`` slots from ``own``.

        It counts the pods that cost ``own`` no slot, plus further pods on up to ``spare`` nodes.
        """
        gains: list[int] = []
        for now, then, nodes in self._groups(kind, kind.nodes):
            fit, kept = slots(now, kind), slots(then, own) if nodes & self._usable else 0
            harmless = min(fit, slots(after(then, own, kept), kind))
            missing -= harmless * nodes.bit_count()
            if missing <= 0:
                return True
            if spare:
                gains += [min(fit, slots(after(then, own, max(kept - spare, 0)), kind)) - harmless] * nodes.bit_count()
        return bool(gains) and sum(sorted(gains, reverse=True)[:spare]) >= missing

    def _groups(self, kind: PodKind, allowed: Nodes) -> Iterator[tuple[State, State, Nodes]]:
        """Group the nodes that fit the pod by state (now, horizon), and by whether the first job may use them."""
        for now in self._cluster.with_space(kind, allowed):
            left = self._cluster.states[now] & allowed
            while left:
                then = self._then.nodes[lowest(left)]
                nodes = left & self._then.states[then]
                nodes = nodes & self._usable or nodes
                yield now, then, nodes
                left ^= nodes
