"""The Workloads that wait in one ClusterQueue."""

from __future__ import annotations

from bisect import insort
from collections.abc import Hashable, Iterator
from heapq import heapify, heappop, heappush
from operator import attrgetter

from gangsched.host.kueue.workload import Rank, Workload

_rank = attrgetter("rank")


class _Alike:
    """Pending Workloads with the same ``Workload.shape``, in order.

    If the first cannot be admitted, none can, so they are parked together.
    """

    def __init__(self, shape: Hashable) -> None:
        self.shape = shape
        self.workloads: list[Workload] = []
        self.is_parked = False


class Line:
    """A ClusterQueue's pending Workloads, ordered by priority and then by age.

    A parked Workload is skipped until ``wake`` is called. Workloads with the same ``Workload.shape`` are parked
    together, so the cost of ``wake`` grows only with the number of shapes.
    """

    def __init__(self) -> None:
        self.preemptor: Workload | None = None
        """The Workload that has just preempted others. It stays the head until it is admitted or parked."""
        self._by_shape: dict[Hashable, _Alike] = {}
        self._alike_of: dict[Workload, _Alike] = {}
        # The first Workload of each shape that is not parked. Outdated entries are dropped when they come to the top.
        self._firsts: list[tuple[Rank, int, Workload]] = []
        self._pushes = 0

    def __len__(self) -> int:
        return len(self._alike_of)

    def __iter__(self) -> Iterator[Workload]:
        return iter(sorted(self._alike_of, key=_rank))

    def add(self, workload: Workload) -> None:
        """Add a Workload. Its rank must not change until it is removed.

        An evicted Workload is judged at once, so it unparks the others of its shape.
        """
        shape = workload.shape()
        alike = self._by_shape.get(shape) or self._by_shape.setdefault(shape, _Alike(shape))
        self._alike_of[workload] = alike
        insort(alike.workloads, workload, key=_rank)
        if workload.is_requeued and alike.is_parked:
            alike.is_parked = False
            self._offer(alike)
        elif alike.workloads[0] is workload:
            self._offer(alike)

    def remove(self, workload: Workload) -> None:
        alike = self._alike_of.pop(workload)
        alike.workloads.remove(workload)
        if self.preemptor is workload:
            self.preemptor = None
        if alike.workloads:
            self._offer(alike)
        else:
            del self._by_shape[alike.shape]

    def _offer(self, alike: _Alike) -> None:
        if not alike.is_parked:
            self._pushes += 1
            heappush(self._firsts, (alike.workloads[0].rank, -self._pushes, alike.workloads[0]))

    def head(self) -> Workload | None:
        if self.preemptor is not None:
            return self.preemptor
        while self._firsts:
            rank, _, workload = self._firsts[0]
            alike = self._alike_of.get(workload)
            if alike is not None and not alike.is_parked and workload.rank == rank:
                return workload
            heappop(self._firsts)
        return None

    def park(self, workload: Workload) -> None:
        """Skip this Workload, and all with the same shape, until ``wake`` is called."""
        self._alike_of[workload].is_parked = True
        if self.preemptor is workload:
            self.preemptor = None

    def is_parked(self, workload: Workload) -> bool:
        return self._alike_of[workload].is_parked

    def wake(self) -> None:
        self._firsts = []
        for alike in self._by_shape.values():
            alike.is_parked = False
            self._firsts.append((alike.workloads[0].rank, 0, alike.workloads[0]))
        heapify(self._firsts)
