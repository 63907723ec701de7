"""The cluster as cluster-autoscaler simulates it in one look. Upstream: ``ClusterSnapshot``.

It starts as the core's node table, which it never changes. A node is known by its row. Added nodes get new rows.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Collection, Container, Iterable, Sequence
from functools import cached_property, lru_cache
from typing import NamedTuple

import numpy as np
from attrs import evolve
from numpy.typing import NDArray

from gangsched.engine.cluster.world import World
from gangsched.host.daemon_sets import runs_on
from gangsched.host.pools.filters import Filters, needs_filters
from gangsched_framework.objects import Node, Pod, PodSpec
from gangsched_framework.resources import PODS, REQUESTED

LOWEST_PRIORITY = -10
"""A pod below this priority is expendable. It brings no node and keeps none."""

Demand = tuple[tuple[str, int], ...]
Column = NDArray[np.int64]


@lru_cache(maxsize=4096)
def demand_of(spec: PodSpec) -> Demand:
    requested = spec.requests.requested
    amounts = (*requested.scalars.items(), *((name, requested.get(name)) for name in REQUESTED), (PODS, 1))
    return tuple((name, amount) for name, amount in amounts if amount)


class Mark(NamedTuple):
    steps: int
    nodes: int


class Simulation:
    """Places pods first-fit. It is valid until the cluster changes. ``daemons`` are the DaemonSets' pod templates.

    ``terminating`` has the keys of the pods that stay on silent nodes. Like expendable pods, they take no room.
    """

    def __init__(self, world: World, daemons: Sequence[Pod], terminating: Collection[str] = ()) -> None:
        self._world, self._table, self._daemons = world, world.table, daemons
        self._table.settle()
        self.nodes = list(self._table.nodes)
        self.existing = len(self.nodes)
        """The number of rows whose nodes exist in the cluster."""
        self._pods: dict[int, dict[str, Pod]] = {}  # only for the rows that differ from the table's
        self._steps: list[tuple[int, Pod, int]] = []  # +1 or -1, a pod and its row
        self._free: dict[str, list[int]] = {}
        self._at_start: dict[str, Column] = {}
        self._with_room: dict[Demand, list[int]] = {}
        self._full_rows: dict[PodSpec, int] = {}  # how many of its rows with room a spec need not try again
        self._filters: Filters | None = None
        self._expendable = self._leave_out_expendable(terminating)

    def _leave_out_expendable(self, terminating: Collection[str]) -> list[tuple[Pod, int]]:
        if not terminating and min(self._table.priorities, default=0) >= LOWEST_PRIORITY:
            return []
        on_rows = ((pod, row) for row, pods in enumerate(self._table.pods) for pod in pods.values())
        expendable = [(pod, row) for pod, row in on_rows if pod.priority < LOWEST_PRIORITY or pod.key in terminating]
        for pod, row in expendable:
            del self._own_pods(row)[pod.key]
        return expendable

    # --- reading ------------------------------------------------------------------------------------------------------

    def pods_on(self, row: int) -> Iterable[Pod]:
        return (self._pods[row] if row in self._pods else self._table.pods[row]).values()

    def allocatable(self, resource: str) -> Column:
        """The amounts of the existing nodes."""
        column = self._table.allocatable.get(resource)
        return np.zeros(self.existing, np.int64) if column is None else np.array(column, np.int64)

    def free_at_start(self, resource: str) -> Column:
        """What the existing nodes had free before any pod was placed."""
        if resource not in self._at_start:
            free, used = self.allocatable(resource), self._table.used.get(resource)
            if used is not None:
                free -= np.array(used, np.int64)
            for pod, row in self._expendable:
                free[row] += dict(demand_of(pod.spec)).get(resource, 0)
            self._at_start[resource] = free
        return self._at_start[resource]

    def free(self, resource: str) -> list[int]:
        """What each row has free now."""
        if resource not in self._free:
            added = (node.allocatable.get(resource) for node in self.nodes[self.existing :])
            self._free[resource] = [*self.free_at_start(resource).tolist(), *added]
        return self._free[resource]

    # --- placing ------------------------------------------------------------------------------------------------------

    def place(self, pod: Pod) -> int | None:
        """Put a waiting pod on the first node that fits, existing or added. Returns its row."""
        rows = self._rows_with_room(demand_of(pod.spec))
        everywhere = len(rows) + len(self.nodes) - self.existing
        # Rows only fill up while waiting pods are placed, so a row that has refused a plain spec will refuse it again.
        start = 0 if self._needs_filters(pod) else self._full_rows.get(pod.spec, 0)
        candidates = (rows[at] if at < len(rows) else self.existing + at - len(rows) for at in range(start, everywhere))
        row = self.place_among(pod, candidates)
        if row is None:
            self._full_rows[pod.spec] = everywhere
        else:
            self._full_rows[pod.spec] = bisect_left(rows, row) + max(0, row - self.existing)
        return row

    def move(self, pod: Pod, excluded: Container[int]) -> bool:
        """Put a pod that was taken off its node on another existing one."""
        rows = (row for row in self._rows_with_room(demand_of(pod.spec)) if row not in excluded)
        return self.place_among(pod.bound_to(""), rows) is not None

    def place_among(self, pod: Pod, rows: Iterable[int]) -> int | None:
        needs = [(self.free(resource), amount) for resource, amount in demand_of(pod.spec)]
        accepts: Callable[[str], bool] | None = None
        for row in rows:
            if any(free[row] < amount for free, amount in needs) or not self._admits(row, pod):
                continue
            if self._needs_filters(pod):
                accepts = accepts or self._started_filters().verdicts(pod)
                if not accepts(self.nodes[row].name):
                    continue
            self.put(pod, row)
            return row
        return None

    def _rows_with_room(self, demand: Demand) -> list[int]:
        """The existing rows that had room at the start."""
        if demand not in self._with_room:
            has_room = np.ones(self.existing, np.bool_)
            for resource, amount in demand:
                has_room &= self.free_at_start(resource) >= amount
            self._with_room[demand] = has_room.nonzero()[0].tolist()
        return self._with_room[demand]

    def _admits(self, row: int, pod: Pod) -> bool:
        node = self.nodes[row]
        if node.unschedulable or not runs_on(pod, node):
            return False
        if not pod.spec.host_ports:
            return True
        used = {port[1:] for other in self.pods_on(row) for port in other.spec.host_ports}
        return used.isdisjoint(port[1:] for port in pod.spec.host_ports)

    def _needs_filters(self, pod: Pod) -> bool:
        """Once they have started, the filters see every pod: one that they have placed may repel the later ones."""
        return self._filters is not None or self._has_anti_affinity or needs_filters(pod.spec)

    @cached_property
    def _has_anti_affinity(self) -> bool:
        pods = (pod for pods in self._table.affinity_pods.values() for pod in pods.values())
        return any(pod.spec.pod_anti_affinity.required for pod in pods)

    def _started_filters(self) -> Filters:
        if self._filters is None:
            self._filters = Filters(self._world)
            for row, node in enumerate(self.nodes):
                self._filters.add(node)
                for pod in self.pods_on(row):
                    self._filters.add(pod.bound_to(node.name))
        return self._filters

    # --- changes ------------------------------------------------------------------------------------------------------

    def add_node(self, node: Node) -> int:
        """Add a node with the pods that its DaemonSets will start. Returns its row."""
        row = len(self.nodes)
        self.nodes.append(node)
        self._pods[row] = {}
        for resource, free in self._free.items():
            free.append(node.allocatable.get(resource))
        if self._filters is not None:
            self._filters.add(node)
        for daemon in self._daemons:
            if runs_on(daemon, node):
                name = f"{daemon.name}-{node.name}"
                self.put(evolve(daemon, name=name, uid=f"Pod|{daemon.namespace}/{name}"), row)
        return row

    def put(self, pod: Pod, row: int) -> None:
        self._steps.append((1, pod, row))
        self._shift(1, pod, row)

    def take(self, pod: Pod, row: int) -> None:
        self._steps.append((-1, pod, row))
        self._shift(-1, pod, row)

    def _shift(self, sign: int, pod: Pod, row: int) -> None:
        for resource, amount in demand_of(pod.spec):
            self.free(resource)[row] -= sign * amount
        if sign > 0:
            self._own_pods(row)[pod.key] = pod
        else:
            del self._own_pods(row)[pod.key]
        if self._filters is not None:
            (self._filters.add if sign > 0 else self._filters.delete)(pod.bound_to(self.nodes[row].name))

    def _own_pods(self, row: int) -> dict[str, Pod]:
        if row not in self._pods:
            self._pods[row] = dict(self._table.pods[row])
        return self._pods[row]

    def mark(self) -> Mark:
        return Mark(len(self._steps), len(self.nodes))

    def revert(self, mark: Mark) -> None:
        """Undo every change since ``mark``."""
        self._full_rows.clear()
        while len(self._steps) > mark.steps:
            sign, pod, row = self._steps.pop()
            self._shift(-sign, pod, row)
        while len(self.nodes) > mark.nodes:
            node = self.nodes.pop()
            for free in self._free.values():
                free.pop()
            if self._filters is not None:
                self._filters.delete(node)
