"""What is free in each leaf: its allocatable, minus the other pods, minus the assignments of admitted Workloads.

The *other pods* are the bound pods that Kueue has not placed. For the placed ones, the assignment counts instead.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping

import numpy as np

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.host.kueue.topology.domains import Counts, Domains, host_of
from gangsched.host.kueue.workload import Leaf, Placement, Workload
from gangsched.manifests.kueue.objects import Flavor
from gangsched_framework.objects import Node, Pod
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, Resources

Columns = dict[str, Counts]
"""By resource: an amount for each leaf."""

_LARGEST = 2**56
"""Amounts are cut to this, so that their sums stay within 64 bits."""


class _Sheet:
    """The ledger's arrays for one flavor. They have only the resources that one of its nodes has."""

    def __init__(self, domains: Domains) -> None:
        self.domains = domains
        sums: dict[str, list[int]] = {}
        for number, nodes in enumerate(domains.nodes):
            for node in nodes:
                for resource, amount in _amounts(node.allocatable, node.allocatable.pods).items():
                    if resource not in sums:
                        sums[resource] = [0] * len(domains.leaves)
                    sums[resource][number] = min(_LARGEST, sums[resource][number] + amount)
        self.unused = {resource: np.array(column, np.int64) for resource, column in sums.items()}
        """What the other pods leave."""
        self.assigned = {resource: np.zeros_like(column) for resource, column in self.unused.items()}

    def count_pod(self, pod: Pod, sign: int) -> None:
        if (number := self.domains.number_of_node.get(pod.node_name)) is not None:
            for resource, amount in _amounts(pod.usage.requested, 1).items():
                if resource in self.unused:
                    self.unused[resource][number] -= sign * min(_LARGEST, amount)

    def add(self, columns: Columns, placement: Placement, sign: int) -> None:
        """Add the placement's requests to ``columns``."""
        leaves = counted_leaves(self.domains, placement)
        for resource, amount in with_pod(placement.requests).items():
            if (column := columns.get(resource)) is not None:
                for number, pods in leaves.items():
                    column[number] += sign * min(_LARGEST, amount * pods)


class Ledger:
    """``nodes`` and ``pods`` are the cluster's own tables. ``is_placed`` tells the placed pods from the other pods.

    The arrays are built on first use, and changes reach them only when they are read. So a search for victims that
    looks only at quota costs nothing here.
    """

    def __init__(self, nodes: Mapping[str, Node], pods: Mapping[str, Pod], is_placed: Callable[[str], bool]) -> None:
        self._nodes, self._pods, self._is_placed = nodes, pods, is_placed
        self._held: dict[Workload, tuple[Placement, ...]] = {}
        self._sheets: dict[str, _Sheet] = {}
        self._hosts: dict[Leaf, Node] | None = None
        self._others: dict[str, Pod] | None = None
        self._changed_pods: dict[str, None] = {}
        self._uncounted: Counter[Placement] = Counter()  # 1 if the sheets lack it, -1 if they should no longer have it

    # --- changes ------------------------------------------------------------------------------------------------------

    def hold(self, workload: Workload, placements: Iterable[Placement]) -> None:
        """Set the room that the Workload holds."""
        held = tuple(placements)
        self.release(workload)
        if held:
            self._held[workload] = held
            self._note(held, 1)

    def release(self, workload: Workload) -> None:
        self._note(self._held.pop(workload, ()), -1)

    def _note(self, placements: Iterable[Placement], sign: int) -> None:
        for placement in placements if self._sheets else ():
            self._uncounted[placement] += sign

    def note_pod(self, key: str) -> None:
        """The pod may have come to a node or left it, or ``is_placed`` may have changed for it."""
        if self._others is not None:
            self._changed_pods[key] = None

    def note_nodes(self) -> None:
        self._hosts = None
        self._sheets.clear()
        self._uncounted.clear()

    # --- queries ------------------------------------------------------------------------------------------------------

    def domains(self, flavor: Flavor) -> Domains:
        return self._sheet(flavor).domains

    def free(self, flavor: Flavor, resources: Iterable[str], beside: Iterable[Placement], *, is_empty: bool) -> Columns:
        """New arrays of what is free if ``beside`` is held too. With ``is_empty``, no Workload holds anything."""
        sheet = self._sheet(flavor)
        free = {}
        for resource in resources:
            if resource not in sheet.unused:
                free[resource] = np.zeros(len(sheet.domains.leaves), np.int64)
            else:
                free[resource] = sheet.unused[resource] - (0 if is_empty else sheet.assigned[resource])
        for placement in beside:
            sheet.add(free, placement, -1)
        return free

    def has_room(self, flavors: Mapping[str, Flavor], placements: Iterable[Placement]) -> bool:
        """Whether these placements still fit, all together."""
        together = list(placements)
        for placement in together:
            flavor = flavors[placement.flavor]
            free = self.free(flavor, with_pod(placement.requests), together, is_empty=False)
            leaves = list(counted_leaves(self.domains(flavor), placement))
            if any((column[leaves] < 0).any() for column in free.values()):
                return False
        return True

    def hosts(self) -> Mapping[Leaf, Node]:
        """All nodes, usable or not, by their hostname."""
        if self._hosts is None:
            self._hosts = {host_of(node): node for node in self._nodes.values()}
        return self._hosts

    def holders(self) -> Mapping[Workload, tuple[Placement, ...]]:
        """The Workloads that hold room, in no fixed order."""
        return self._held

    def emptied(self) -> Ledger:
        """The ledger of the same nodes once all jobs have ended. Only the pods that belong to a node remain."""
        staying = {pod.key: pod for pod in self.other_pods() if belongs_to_node(pod)}
        return Ledger(self._nodes, staying, self._is_placed)

    def nodes(self) -> Iterable[Node]:
        return self._nodes.values()

    def other_pods(self) -> Iterable[Pod]:
        return self._caught_up().values()

    def _sheet(self, flavor: Flavor) -> _Sheet:
        others = self._caught_up()
        if flavor.name not in self._sheets:
            sheet = self._sheets[flavor.name] = _Sheet(Domains(flavor, self._nodes.values()))
            for pod in others.values():
                sheet.count_pod(pod, 1)
            for placements in self._held.values():
                for placement in placements:
                    sheet.add(sheet.assigned, placement, 1)
        return self._sheets[flavor.name]

    def _caught_up(self) -> dict[str, Pod]:
        """Bring the sheets up to date. Returns the other pods."""
        if self._others is None:
            self._others, self._changed_pods = {}, dict.fromkeys(self._pods)
        for key in self._changed_pods:
            if (old := self._others.pop(key, None)) is not None:
                self._count_pod(old, -1)
            if (new := self._pods.get(key)) and new.node_name and not new.terminal and not self._is_placed(key):
                self._others[key] = new
                self._count_pod(new, 1)
        for placement, sign in self._uncounted.items():
            for sheet in self._sheets.values() if sign else ():
                sheet.add(sheet.assigned, placement, sign)
        self._changed_pods.clear()
        self._uncounted.clear()
        return self._others

    def _count_pod(self, pod: Pod, sign: int) -> None:
        for sheet in self._sheets.values():
            sheet.count_pod(pod, sign)


def counted_leaves(domains: Domains, placement: Placement) -> dict[int, int]:
    """The placement's pods by leaf of ``domains``. Flavors see each other's placements only on single hosts."""
    if placement.flavor != domains.flavor.name and not domains.has_hosts:
        return {}
    number_of = domains.number_of
    return {number_of[leaf]: pods for leaf, pods in placement.leaves.items() if leaf in number_of}


def with_pod(requests: Mapping[str, int]) -> dict[str, int]:
    """All that one pod takes of a leaf."""
    return {resource: amount for resource, amount in requests.items() if amount} | {PODS: 1}


def _amounts(resources: Resources, pods: int) -> dict[str, int]:
    fixed = {CPU: resources.milli_cpu, MEMORY: resources.memory, EPHEMERAL_STORAGE: resources.ephemeral_storage}
    return {**fixed, **resources.scalars, PODS: pods}
