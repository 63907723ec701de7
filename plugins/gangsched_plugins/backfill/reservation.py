"""When the first waiting job will fit (EASY's shadow time), and what other jobs may still hold then."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import groupby

import numpy as np
from sortedcontainers import SortedList

from gangsched_framework.backfill import JobShape, Need, Request, request_of
from gangsched_framework.columns import Mask
from gangsched_framework.durations import FOREVER
from gangsched_framework.objects import Pod
from gangsched_framework.state.node_table import NodeTable
from gangsched_plugins.backfill.run_times import RunTimes
from gangsched_plugins.backfill.running import ProgressWatch, start_of
from gangsched_plugins.common.free_space import Column, FreeSpace, Space

End = tuple[int, str, int, Request]
"""A running pod: its expected end, its key, its row in the node table, and what it releases."""


class ExpectedEnds:
    """The running pods that have a time limit or a duration, soonest end first."""

    def __init__(self, table: NodeTable, times: RunTimes) -> None:
        self._table, self._times = table, times
        self._watch = ProgressWatch(times)
        self._cursor = table.move_cursor()
        self._ends: SortedList[End] = SortedList()
        self._by_pod: dict[str, End] = {}
        self._unstarted: dict[str, int] = {}
        """The row of each pod without a start time, by key. The table logs no change when a pod gets one."""

    def __iter__(self) -> Iterator[End]:
        moves = self._cursor.read()
        if moves is None:
            self._ends.clear()
            self._by_pod.clear()
            self._unstarted.clear()
            self._watch = ProgressWatch(self._times)
            moves = [(pod, row, 1) for row, pods in enumerate(self._table.pods) for pod in pods.values()]
        self._times.pods_moved()
        changed = self._watch.changed() | self._unstarted | {pod.key: row for pod, row, _ in moves}
        self._unstarted = {}
        for key, row in changed.items():
            if key in self._by_pod:
                self._ends.remove(self._by_pod.pop(key))
            pod = self._table.pods[row].get(key)
            self._watch.note(key, row, pod)
            if pod is not None and (end := self._end_of(pod, row)) < FOREVER:
                if pod.status.start_time is None:
                    self._unstarted[key] = row
                self._by_pod[key] = end, key, row, request_of(pod.usage.requested)
                self._ends.add(self._by_pod[key])
        return iter(self._ends)

    def _end_of(self, pod: Pod, row: int) -> int:
        return self._times.expected_end(pod, row, start_of(pod, pod.creation_timestamp), with_limits=True)


class Reservation:
    """The reservation of ``first``, the first waiting job.

    ``time`` is when enough running pods will have ended for ``first`` to fit; FOREVER if no expected end makes it fit.
    The reservation names no nodes. Another job may take any node, as long as ``first`` still fits somewhere at
    ``time``.
    """

    def __init__(self, first: JobShape, space: FreeSpace, ends: ExpectedEnds, now: int) -> None:
        self._first = first
        self._space = space
        self._released: dict[str, Column] = defaultdict(lambda: np.zeros_like(space.free("pods")))
        self.time = self._release_until_it_fits(ends, now)

    def _release_until_it_fits(self, ends: ExpectedEnds, now: int) -> int:
        needs, space = self._first.needs, self._space
        free = {name: space.free(name).tolist() for need in needs for name, _ in need.request}
        slots = [space.slots(need, space.free).tolist() for need in needs]
        usable = [space.slots(need, space.allocatable).tolist() for need in needs]
        missing = [need.count - sum(each) for need, each in zip(needs, slots, strict=True)]
        # A pod that has overrun its estimate is expected to end at any moment.
        for time, ending in groupby(ends, key=lambda end: max(end[0], now)):
            for _, _, row, request in ending:
                for name, amount in request:
                    if name in free:
                        free[name][row] += amount
                for at, need in enumerate(needs):
                    count = min(usable[at][row], *[free[name][row] // amount for name, amount in need.request])
                    if count > slots[at][row]:
                        missing[at] -= count - slots[at][row]
                        slots[at][row] = count
            if max(missing, default=0) <= 0:
                self._released.update({name: np.array(then) - space.free(name) for name, then in free.items()})
                return time
        return FOREVER

    def _free_then(self, taken: Request = (), times: Column | int = 1) -> Space:
        """The free space at ``time`` if each node also holds ``times`` × ``taken``.

        Exact for the resources of ``first``.
        """
        amounts = dict(taken)
        return lambda name: self._space.free(name) + self._released[name] - amounts.get(name, 0) * times

    def allowed_rows(self, request: Request) -> Mask:
        """The nodes on which a pod fits now and may still run at ``time``."""
        self._space.refresh()
        allowed: Mask = np.logical_and.reduce([self._space.free(name) >= amount for name, amount in request])
        for need in self._first.needs:
            slots = self._space.slots(need, self._free_then())
            allowed &= slots - self._space.slots(need, self._free_then(request)) <= slots.sum() - need.count
        return allowed

    def may_fit_beside(self, other: JobShape) -> bool:
        """False if a job of this shape is sure to run out of ``allowed_rows``."""
        return all(self._most_beside(own, need) >= need.count for own in self._first.needs for need in other.needs)

    def _most_beside(self, own: Need, other: Need) -> int:
        """An upper bound on the ``other`` pods that can start and still leave the first job its ``own`` need.

        It counts the pods that cost ``own`` no slot, plus further pods on as many nodes as ``own`` has spare slots.
        """
        space = self._space
        slots, now = space.slots(own, self._free_then()), space.slots(other, space.free)
        spare = int(slots.sum()) - own.count
        harmless = np.minimum(now, space.slots(other, self._free_then(own.request, slots)))
        if not spare:
            return int(harmless.sum())
        most = np.minimum(now, space.slots(other, self._free_then(own.request, np.maximum(slots - spare, 0))))
        return int(harmless.sum() + np.sort(most - harmless)[-spare:].sum())
