"""EasyBackfill: a job may start ahead of the first waiting job if it does not delay that job."""

from __future__ import annotations

from collections.abc import Hashable, Mapping
from typing import Any

from gangsched_framework.backfill import JobShape, request_of
from gangsched_framework.durations import FOREVER
from gangsched_framework.framework import Framework
from gangsched_framework.handle import Handle
from gangsched_framework.interface import Sortable
from gangsched_framework.objects import EntityKey
from gangsched_framework.status import unresolvable
from gangsched_plugins import names
from gangsched_plugins.backfill.reservation import ExpectedEnds, Reservation
from gangsched_plugins.backfill.reserving import ReservingBackfill


class EasyBackfill(ReservingBackfill):
    """Backfill and PreFilter. With the argument ``shortestFirst``, the shortest job that may pass is tried first.

    A job that is expected to end by the time of the reservation may use any node. A longer one is kept to the nodes
    that the first job can spare. The estimate of a pod is its time limit, or else its duration. If the first
    job could reach its minimum in several ways, the reservation is for the way that fits soonest.
    """

    name = names.EASY_BACKFILL
    refusal = unresolvable("the free nodes are reserved for the first waiting job")

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        super().__init__(args, handle)
        self._ends = ExpectedEnds(handle.snapshot.table, self._times)
        self._reservation: Reservation | None = None
        self._valid_for: Hashable = None
        self._limits: dict[JobShape, int] = {}
        self.shortest_first = bool(args.get("shortestFirst"))

    def backfill_limit(self, first: JobShape, other: JobShape) -> int:
        if not self._space(other).fits_now(other):
            return -1
        reservation = self._reserve(first)
        if other not in self._limits:
            unlimited = reservation.time == FOREVER or reservation.may_fit_beside(other)
            self._limits[other] = FOREVER if unlimited else reservation.time - self._handle.clock.time
        return self._limits[other]

    def planned_time(self, job: Sortable) -> int:
        return self._times.of_waiting(job.pods, job.time_limit)

    def popped(self, job: Sortable, ahead_of: JobShape | None) -> None:
        self._restrict(job, None)
        if ahead_of is not None:
            reservation = self._reserve(ahead_of)
            if reservation.time < min(FOREVER, self._handle.clock.time + self._longest_time(job, ahead_of)):
                self._restrict(job, lambda pod: reservation.allowed_rows(request_of(pod.incoming.requested)))

    def _longest_time(self, job: Sortable, first: JobShape) -> int:
        """Return how long the job may run if it starts now. It is slower if only some of its pods get a node."""
        at_full_size = self.planned_time(job)
        at_minimum = self._times.at_minimum(job.pods, at_full_size)
        if at_minimum == at_full_size:
            return at_full_size
        is_sure = self._only_resources_decide(job) and self._space(first).has_room_for_all(job.pods)
        return at_full_size if is_sure and self._is_complete(job) else at_minimum

    def _is_complete(self, job: Sortable) -> bool:
        """Whether no gate, missing pod or limit of its queue can keep a part of the job from starting."""
        forest, pods = self._handle.forest, job.pods
        framework = self._handle.framework_for(pods[0].scheduler_name)
        assert isinstance(framework, Framework)
        tree = forest.tree(EntityKey(job.key))
        members = [pod for leaf in tree.leaves() for pod in forest.pods(leaf.key).values()]
        return (
            framework.fair_order is None
            and all(forest.ready(group.key) for group in tree.walk())
            and not any(pod.scheduling_gates or pod.spec.host_ports for pod in members)
        )

    def _reserve(self, first: JobShape) -> Reservation:
        space, now = self._space(first), self._handle.clock.time
        if self._reservation is None or self._valid_for != (first, space.version, now):
            ways = (Reservation(each, space, self._ends, now) for each in space.alternatives(first) or [first])
            self._reservation = min(ways, key=lambda reservation: reservation.time)
            self._valid_for, self._limits = (first, space.version, now), {}
        return self._reservation
