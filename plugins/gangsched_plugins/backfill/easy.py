"""EasyBackfill: a job may start ahead of the first waiting job if it does not delay that job."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import Any

import numpy as np

from gangsched_framework.backfill import JobShape, request_of
from gangsched_framework.columns import Columns
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.durations import FOREVER
from gangsched_framework.events import ClusterEventWithHint
from gangsched_framework.handle import Handle
from gangsched_framework.interface import Sortable
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.state.node_table import NodeTable
from gangsched_framework.status import Status, unresolvable
from gangsched_plugins import names
from gangsched_plugins.backfill.no_backfill import NoBackfill
from gangsched_plugins.backfill.reservation import ExpectedEnds, Reservation

_WOULD_DELAY = unresolvable("the free nodes are reserved for the first waiting job")


class EasyBackfill(NoBackfill):
    """Backfill and PreFilter. Takes no arguments.

    A job that is expected to end by the time of the reservation may use any node. A longer one is kept to the nodes
    that the first job can spare. The estimate of a pod is its time limit, or else its duration.
    """

    name = names.EASY_BACKFILL
    ignores_requests = True

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        super().__init__(args, handle)
        self._ends = ExpectedEnds(handle.snapshot.table)
        self._reservation: Reservation | None = None
        self._valid_for: Hashable = None
        self._limits: dict[JobShape, int] = {}
        self._restricted: dict[str, Reservation] = {}
        """By UID, the pods of the popped job if it outlasts the reservation."""

    def backfill_limit(self, first: JobShape, other: JobShape) -> int:
        if not self._space(other).fits_now(other):
            return -1
        reservation = self._reserve(first)
        if other not in self._limits:
            unlimited = reservation.time == FOREVER or reservation.may_fit_beside(other)
            self._limits[other] = FOREVER if unlimited else reservation.time - self._handle.clock.time
        return self._limits[other]

    def popped(self, job: Sortable, ahead_of: JobShape | None) -> None:
        self._restricted = {}
        if ahead_of is not None:
            reservation = self._reserve(ahead_of)
            if reservation.time < min(FOREVER, self._handle.clock.time + job.time_limit):
                self._restricted = {pod.uid: reservation for pod in job.pods}

    def _reserve(self, first: JobShape) -> Reservation:
        space, now = self._space(first), self._handle.clock.time
        if self._reservation is None or self._valid_for != (first, space.version, now):
            self._reservation = Reservation(first, space, self._ends, now)
            self._valid_for, self._limits = (first, space.version, now), {}
        return self._reservation

    def pre_filter(
        self, state: CycleState, pod: Pod, nodes: Sequence[NodeInfo]
    ) -> tuple[frozenset[str] | None, Status | None]:
        reservation = self._restricted.get(pod.uid)
        if reservation is None or self._handle.snapshot.table.epoch != reservation.epoch:  # nodes have changed
            return None, None
        rows = np.flatnonzero(reservation.allowed_rows(request_of(pod.incoming.requested))).tolist()
        node_names = self._handle.snapshot.table.names
        return (frozenset(node_names[row] for row in rows), None) if rows else (None, _WOULD_DELAY)

    def filter(self, state: CycleState, pod: Pod, node: NodeInfo) -> Status | None:
        """PreFilter has chosen the nodes. The engine only uses the columns of a plugin that serves both points."""
        return None

    def columns(self, pod: Pod, table: NodeTable) -> Columns:
        return Columns(guard=lambda: not self._restricted)

    def events_to_register(self) -> Iterable[ClusterEventWithHint]:
        """None: the queue retries every rejected job on a release."""
        return ()
