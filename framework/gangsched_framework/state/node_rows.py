"""The data of each row of the node table: its pods, their ports, and the sums of their requests.

``NodeTable`` writes it and ``NodeInfo`` reads it. Writing to an ``array`` is slow, so a bulk add of pods with equal
requests only notes their rows. ``counted`` adds them to the sums before anything reads those.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterable, Sequence

import numpy as np
from attrs import frozen

from gangsched_framework.objects import EntityKey, Pod
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, PodRequests
from gangsched_framework.saved_state import Derived, State
from gangsched_framework.state.node_images import ImageIndex

FIXED = (CPU, MEMORY, EPHEMERAL_STORAGE, PODS)

MANY = 50
"""Noted changes from which a pass over whole columns is cheaper (measured: 40 at 5,000 nodes, 75 at 15,000)."""


@frozen(eq=False)
class Vacancy:
    """Pods of one row that leave together, and what they take along. Pods with host ports or affinity terms cannot."""

    row: int
    pods: tuple[Pod, ...]
    amounts: tuple[tuple[str, int], ...]
    nonzero_cpu: int
    nonzero_memory: int
    leaves: tuple[EntityKey, ...]
    """Group of each pod that has one."""

    @classmethod
    def of(cls, row: int, pods: Iterable[Pod]) -> Vacancy | None:
        """None when a pod cannot leave this way."""
        leaving = tuple(pods)
        amounts = {PODS: len(leaving)}
        cpu = memory = 0
        for pod in leaving:
            if pod.spec.host_ports or pod.spec.has_affinity:
                return None
            usage = pod.usage
            for name in (CPU, MEMORY, EPHEMERAL_STORAGE, *usage.requested.scalars):
                amounts[name] = amounts.get(name, 0) + usage.requested.get(name)
            cpu += usage.nonzero_milli_cpu
            memory += usage.nonzero_memory
        leaves = tuple(pod.group_key for pod in leaving if pod.group_key is not None)
        return cls(row, leaving, tuple((n, amount) for n, amount in amounts.items() if amount), cpu, memory, leaves)


class NodeRows:
    """Per row: ``pods`` by key, ``affinity_pods`` and ``ports`` (both sparse), and the columns of sums (``used`` by
    resource, ``nonzero_cpu``, ``nonzero_memory``).

    ``noted`` lists the changes that the sums do not include yet: ``row`` where a pod that requests ``kind`` arrived,
    ``~row`` where one left. Nothing is noted once a ``large`` pod has arrived, because a sum could overflow unseen.
    """

    def __init__(self) -> None:
        self.pods: list[dict[str, Pod]] = []
        self.affinity_pods: dict[int, dict[str, Pod]] = {}
        self.ports: dict[int, dict[tuple[str, str, int], int]] = {}
        self.images = ImageIndex()
        self.used: dict[str, array[int]] = {resource: array("q") for resource in FIXED}
        self.nonzero_cpu: array[int] = array("q")
        self.nonzero_memory: array[int] = array("q")
        self.noted: list[int] = []
        self.kind: PodRequests | None = None
        self._any_large = False

    def counted(self) -> NodeRows:
        """These rows, with the sums up to date."""
        if self.noted:
            self.catch_up()
        return self

    def count(self, row: int, usage: PodRequests, sign: int) -> None:
        """A pod comes (1) or leaves (-1), and is counted at once; nothing is noted then.

        Raises OverflowError when a sum would grow too large; the row is to be counted anew then.
        """
        if self.noted:
            self.catch_up()
        amounts, used = usage.requested, self.used
        used[PODS][row] += sign
        if amounts.milli_cpu:
            used[CPU][row] += sign * amounts.milli_cpu
        if amounts.memory:
            used[MEMORY][row] += sign * amounts.memory
        if amounts.ephemeral_storage:
            used[EPHEMERAL_STORAGE][row] += sign * amounts.ephemeral_storage
        if amounts.scalars:
            for resource, amount in amounts.scalars.items():
                self.column(resource)[row] += sign * amount
        self.nonzero_cpu[row] += sign * usage.nonzero_milli_cpu
        self.nonzero_memory[row] += sign * usage.nonzero_memory
        self.kind = None
        if usage.large:
            self._any_large = True

    def count_vacancy(self, vacancy: Vacancy, sign: int) -> None:
        """``count`` for all pods of a vacancy at once."""
        row, used = vacancy.row, self.counted().used
        for resource, amount in vacancy.amounts:
            used[resource][row] += sign * amount
        self.nonzero_cpu[row] += sign * vacancy.nonzero_cpu
        self.nonzero_memory[row] += sign * vacancy.nonzero_memory

    def note(self, rows: Sequence[int], usage: PodRequests) -> bool:
        """The bulk add: one pod that requests ``usage`` arrives on each of ``rows``.

        Returns False and does nothing if a sum could overflow; the caller must then ``count`` each pod.
        """
        if usage is not self.kind:
            if self._any_large or usage.large:
                return False
            self.counted().kind = usage
        self.noted += rows
        return True

    def catch_up(self) -> None:
        """Count what is noted. O(noted), or with many a pass over the columns."""
        usage, noted = self.kind, self.noted
        assert usage is not None
        self.noted = []
        if len(noted) < MANY:
            for entry in noted:
                if entry >= 0:
                    self.count(entry, usage, 1)
                else:
                    self.count(~entry, usage, -1)
        else:
            self._count_many(noted, usage)

    def _count_many(self, noted: list[int], usage: PodRequests) -> None:
        rows, size = np.array(noted, np.int64), len(self.nonzero_cpu)
        left = rows < 0
        if left.any():
            rows[left] = ~rows[left]
        more = np.bincount(rows, minlength=size) - 2 * np.bincount(rows[left], minlength=size)
        for resource in usage.requested.scalars:
            self.column(resource)
        columns = [(column, _amount(usage, resource)) for resource, column in self.used.items()]
        nonzero = (self.nonzero_cpu, usage.nonzero_milli_cpu), (self.nonzero_memory, usage.nonzero_memory)
        for column, amount in (*columns, *nonzero):
            if amount:
                sums = np.frombuffer(column, np.int64)
                sums += more * amount

    def column(self, resource: str) -> array[int]:
        """The column of a resource, made when no pod named it yet."""
        if resource not in self.used:
            self.used[resource] = array("q", bytes(8 * len(self.nonzero_cpu)))
        return self.used[resource]

    def recount(self, row: int) -> None:
        """Count a row's pods anew, where a number grew too large halfway."""
        usages = [pod.usage for pod in self.pods[row].values()]
        for resource, column in self.used.items():
            column[row] = sum(_amount(usage, resource) for usage in usages)
        self.nonzero_cpu[row] = sum(usage.nonzero_milli_cpu for usage in usages)
        self.nonzero_memory[row] = sum(usage.nonzero_memory for usage in usages)

    def renumber(self, old: Sequence[int]) -> None:
        """The rows are other ones now: ``old`` tells where each stood, -1 = nowhere."""
        if self.noted:
            self.catch_up()
        self.pods = [self.pods[o] if o >= 0 else {} for o in old]
        self.affinity_pods = {n: self.affinity_pods[o] for n, o in enumerate(old) if o in self.affinity_pods}
        self.ports = {n: self.ports[o] for n, o in enumerate(old) if o in self.ports}
        columns = (*self.used.values(), self.nonzero_cpu, self.nonzero_memory)
        *used, self.nonzero_cpu, self.nonzero_memory = (
            array("q", [column[at] if at >= 0 else 0 for at in old]) for column in columns
        )
        self.used = dict(zip(self.used, used, strict=True))

    def export_state(self) -> State:
        used = {resource: column[:] for resource, column in self.counted().used.items()}
        affinity = {row: pods.copy() for row, pods in self.affinity_pods.items()}
        return {
            "pods": [pods.copy() for pods in self.pods],
            "ports": {row: ports.copy() for row, ports in self.ports.items()},
            "images": self.images.export_state(),
            "sums": Derived((used, self.nonzero_cpu[:], self.nonzero_memory[:], self._any_large, affinity)),
        }

    def restore_state(self, state: State) -> None:
        """The rows exist already and are empty. The table holds the same containers, so they are filled in place."""
        self.pods[:] = state["pods"]
        self.ports.update(state["ports"])
        self.images.restore_state(state["images"])
        if state["sums"] is not None:
            self.used, self.nonzero_cpu, self.nonzero_memory, self._any_large, affinity = state["sums"].value
            self.affinity_pods.update(affinity)
            return
        for row, pods in enumerate(self.pods):
            for key, pod in pods.items():
                self.count(row, pod.usage, 1)
                if pod.spec.has_affinity:
                    self.affinity_pods.setdefault(row, {})[key] = pod

    def _check(self) -> None:
        """Assert that every sum equals a recount of the pods by row, when all is counted (tests only)."""
        if self.noted:
            assert self.kind is not None
            self.catch_up()
        assert not self._any_large or self.kind is None
        for row, stand in enumerate(self.pods):
            usages = [pod.usage for pod in stand.values()]
            for resource, column in self.used.items():
                assert column[row] == sum(_amount(usage, resource) for usage in usages), (row, resource)
            assert self.nonzero_cpu[row] == sum(usage.nonzero_milli_cpu for usage in usages)
            assert self.nonzero_memory[row] == sum(usage.nonzero_memory for usage in usages)


def _amount(usage: PodRequests, resource: str) -> int:
    return 1 if resource == PODS else usage.requested.get(resource)
