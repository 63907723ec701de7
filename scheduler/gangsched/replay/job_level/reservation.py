"""EASY's reservation, as ``gangsched_plugins.backfill.reservation`` defines it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.replay.job_level.cluster import Cluster, Space, State, after, lowest, slots
from gangsched.replay.job_level.jobs import Job
from gangsched.replay.job_level.shapes import Family, Nodes, PodKind, Shape
from gangsched_framework.durations import FOREVER

End = tuple[int, int, Job]
"""A running job after its end and its rank."""


class Reservation:
    """``time`` is when enough jobs will have ended for ``first`` to fit; FOREVER if that is not in sight."""

    def __init__(self, first: Shape, cluster: Cluster, ends: Sequence[End], now: int) -> None:
        self._first, self._cluster = first, cluster
        self._then = Space(cluster.nodes.copy(), cluster.states.copy())
        self._usable = first.kinds[0].nodes
        self._kinds = [kind for kind, _ in first.needs]
        self._spare = [cluster.slots(kind) - count for kind, count in first.needs]
        """For each need of ``first``: the slots at ``time`` that it can do without."""
        self._lacked_space = min(self._spare) < 0
        self.time = FOREVER
        for end, _, job in ends:
            if end > self.time:
                break
            for node, kind in zip(job.nodes, job.shape.kinds, strict=True):
                self.take(node, kind, -1)
            if min(self._spare) >= 0:
                self.time = max(end, now)  # a job that has overrun its estimate is expected to end at any moment

    def holds(self, first: Shape, now: int) -> bool:
        """Whether it is still right, given that jobs have only backfilled since, and none has ended early."""
        return first is self._first and self._lacked_space and now < self.time < FOREVER

    def take(self, node: int, kind: PodKind, count: int) -> None:
        """So many more pods will run on the node at ``time``."""
        old = self._then.nodes[node]
        self._then.take(node, kind, count)
        if self._usable >> node & 1:
            for at, own in enumerate(self._kinds):
                self._spare[at] += slots(self._then.nodes[node], own) - slots(old, own)

    def spares(self, node: int, kind: PodKind) -> bool:
        """Whether such a pod may still run on the node at ``time``."""
        then = self._then.nodes[node]
        left, needs = after(then, kind, 1), zip(self._kinds, self._spare, strict=True)
        return not self._usable >> node & 1 or all(slots(then, own) - slots(left, own) <= n for own, n in needs)

    def unreserved(self, kind: PodKind) -> Nodes:
        """The nodes on which such a pod fits now and may still run at ``time``."""
        return sum(nodes for _, _, nodes in self._groups(kind, -1) if self.spares(lowest(nodes), kind))

    def may_fit_beside(self, other: Family) -> bool:
        """False if such a job is sure to run out of unreserved nodes."""
        for own, spare in zip(self._kinds, self._spare, strict=True):
            for kind, count in other.needs:
                if not self._fit_beside(own, spare, kind, count):
                    return False
        return True

    def _fit_beside(self, own: PodKind, spare: int, kind: PodKind, missing: int) -> bool:
        """Count the pods that cost ``own`` no slot, and more on as many nodes as it has slots to spare."""
        gains: list[int] = []
        for now, then, nodes in self._groups(kind, kind.nodes):
            fit, kept = slots(now, kind), slots(then, own) if nodes & self._usable else 0
            harmless = min(fit, slots(after(then, own, kept), kind))
            missing -= harmless * nodes.bit_count()
            if missing <= 0:
                return True
            if spare:
                gains += [min(fit, slots(after(then, own, max(kept - spare, 0)), kind)) - harmless] * nodes.bit_count()
        return sum(sorted(gains, reverse=True)[:spare]) >= missing

    def _groups(self, kind: PodKind, allowed: Nodes) -> Iterator[tuple[State, State, Nodes]]:
        """The nodes where the pod fits, grouped by their state now and then, and by whether ``first`` may use them."""
        for now in self._cluster.with_space(kind, allowed):
            left = self._cluster.states[now] & allowed
            while left:
                then = self._then.nodes[lowest(left)]
                nodes = left & self._then.states[then]
                nodes = nodes & self._usable or nodes
                yield now, then, nodes
                left ^= nodes
