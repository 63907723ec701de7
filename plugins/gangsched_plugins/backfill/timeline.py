"""The free resources of every node from now on (the availability profile), and the earliest place for a job in it."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Hashable, Iterable, Sequence

import numpy as np
from attrs import frozen
from numpy.typing import NDArray

from gangsched_framework.backfill import Need, Request
from gangsched_framework.durations import FOREVER
from gangsched_plugins.common.free_space import Column, FreeSpace

Amounts = NDArray[np.int64]
"""Indexed by resource first and by node last."""


@frozen(eq=False)
class Demand:
    """Equal pods of a job. ``ceiling`` is how many of them each node takes when it is empty."""

    need: Need
    ceiling: Column


class Timeline:
    """A step function of time. It counts only ``resources``, and is valid while the nodes stay as they are."""

    def __init__(self, space: FreeSpace, resources: Iterable[str], now: int) -> None:
        self.resources = {name: at for at, name in enumerate(resources)}
        self._times = [now]
        """When each step begins. The last one never ends."""
        self._free: Amounts = np.array([[space.allocatable(name)] for name in self.resources])

    def advance(self, now: int) -> None:
        past = bisect_right(self._times, now) - 1
        self._times[: past + 1] = [now]
        self._free = self._free[:, past:]

    def book(self, start: int, end: int, pods: Iterable[tuple[int, Request]], sign: int = 1) -> None:
        """Take the request of each pod from its row between two times. ``sign`` -1 gives it back."""
        if end <= self._times[0]:
            return
        first, last = self._split(start), self._split(end)
        for row, request in pods:
            for name, amount in request:
                if name in self.resources:
                    self._free[self.resources[name], first:last, row] -= sign * amount
        self._merge(last)
        self._merge(first)

    def _split(self, time: int) -> int:
        """The index of the step that begins at ``time``, which is made if need be."""
        at = bisect_left(self._times, time)
        if at and time < FOREVER and (at == len(self._times) or self._times[at] != time):
            self._times.insert(at, time)
            self._free = np.concatenate((self._free[:, :at], self._free[:, at - 1 :]), axis=1)
        return at

    def _merge(self, at: int) -> None:
        if 0 < at < len(self._times) and self._free[:, at].tobytes() == self._free[:, at - 1].tobytes():
            del self._times[at]
            self._free = np.concatenate((self._free[:, :at], self._free[:, at + 1 :]), axis=1)

    def free_between(self, start: int, end: int) -> Amounts:
        """What stays free on each node for the whole time."""
        free: Amounts = self._free[:, bisect_right(self._times, start) - 1 : bisect_left(self._times, end)].min(axis=1)
        return free

    def is_overbooked(self) -> bool:
        return bool(self._free.min(initial=0) < 0)

    def possible_starts(self, demands: Sequence[Demand], length: int, before: int = FOREVER) -> list[int]:
        """The start times earlier than ``before`` at which the job may fit, judged by slot counts up to ``before``."""
        steps = bisect_left(self._times, before)
        possible = np.ones(steps, np.bool_)
        for demand in demands:
            slots = self._slots(demand, self._free[:, :steps])
            enough = slots.sum(axis=1) >= demand.need.count
            if not enough.any():
                return []
            times = np.array(self._times[:steps])[:, None]
            # A node counts only if, for the job's whole length, it has a free slot and the cluster has enough slots.
            lacking = np.where((slots > 0) & enough[:, None], FOREVER, times)
            until = np.minimum.accumulate(lacking[::-1])[::-1]
            lasts = until >= np.minimum(times, FOREVER - length) + length
            possible &= (slots * lasts).sum(axis=1) >= demand.need.count
        return [self._times[at] for at in possible.nonzero()[0].tolist()]

    def place(self, demands: Sequence[Demand], start: int, length: int) -> list[int] | None:
        """A row for each pod, or None. Nodes with the fewest slots fill first, which keeps the others whole."""
        free = self.free_between(start, start + length)
        rows: list[int] = []
        with_ports: dict[Hashable, list[int]] = {}
        for demand in demands:
            need, slots = demand.need, self._slots(demand, free)
            if need.one_per_node:
                slots[with_ports.setdefault(need.spec.host_ports, [])] = 0
            if slots.sum() < need.count:
                return None
            order = slots.argsort(kind="stable")[-np.count_nonzero(slots) :][: need.count]
            chosen: list[int] = []
            for row, most in zip(order.tolist(), slots[order].tolist(), strict=True):
                count = min(most, need.count - len(chosen))
                chosen += [row] * count
                for name, amount in need.request:
                    free[self.resources[name], row] -= count * amount
            if need.one_per_node:
                with_ports[need.spec.host_ports] += chosen
            rows += chosen
        return rows

    def _slots(self, demand: Demand, free: Amounts) -> Column:
        slots = demand.ceiling
        for name, amount in demand.need.request:
            slots = np.minimum(slots, free[self.resources[name]] // min(amount, FOREVER))
        return np.maximum(slots, 0)
