"""Counts pods by topology domain for the hard constraints, and updates the counts for AddPod and RemovePod."""

from __future__ import annotations

from collections.abc import Sequence

from attrs import define

from gangsched_framework.objects import Node, Pod
from gangsched_framework.state.node_info import NodeInfo
from gangsched_plugins.pod_topology_spread.constraints import Constraint, NodeInclusion, has_keys


class DomainCounts:
    """Pods per domain value of one constraint."""

    __slots__ = ("_minimum", "counts")

    def __init__(self, counts: dict[str, int]) -> None:
        self.counts = counts
        self._minimum: int | None = None

    def add(self, domain: str, amount: int) -> None:
        """Change the count of a domain, and create the domain if it is new."""
        self.counts[domain] = self.counts.get(domain, 0) + amount
        self._minimum = None

    def minimum(self, min_domains: int) -> int:
        """The smallest count, 0 while there are fewer than ``min_domains`` domains."""
        if len(self.counts) < min_domains:
            return 0
        if self._minimum is None:
            self._minimum = min(self.counts.values())
        return self._minimum

    def copy(self) -> DomainCounts:
        copy = DomainCounts(self.counts.copy())
        copy._minimum = self._minimum
        return copy


@define(eq=False)
class FilterState:
    """What PreFilter stores for Filter: the incoming pod's hard constraints, and the counts of each."""

    pod: Pod
    constraints: tuple[Constraint, ...]
    inclusion: NodeInclusion
    counts: list[DomainCounts]
    own: tuple[int, ...]
    """Per constraint 1 if the pod matches its own selector."""

    @classmethod
    def of(
        cls,
        pod: Pod,
        constraints: tuple[Constraint, ...],
        inclusion: NodeInclusion,
        nodes: Sequence[NodeInfo],
        columns: Sequence[Sequence[int]],
    ) -> FilterState:
        """Add up ``columns`` (per constraint, matching pods by row) over ``nodes``. O(nodes)."""
        keys = [constraint.key for constraint in constraints]
        counts: list[dict[str, int]] = [{} for _ in constraints]
        parts = [
            (constraint, inclusion.unlimited(constraint), domains, column)
            for constraint, domains, column in zip(constraints, counts, columns, strict=True)
        ]
        for node in nodes:
            labels, row = node.labels, node.row
            try:
                values = [labels[key] for key in keys]
            except KeyError:
                continue  # a node without one of the keys counts for no constraint
            for (constraint, unlimited, domains, column), value in zip(parts, values, strict=True):
                if unlimited or inclusion.admits(constraint, node.node):
                    domains[value] = domains.get(value, 0) + column[row]
        own = tuple(int(constraint.matcher.matches(pod.labels)) for constraint in constraints)
        return cls(pod, constraints, inclusion, [DomainCounts(domains) for domains in counts], own)

    def clone(self) -> FilterState:
        counts = [domains.copy() for domains in self.counts]
        return FilterState(self.pod, self.constraints, self.inclusion, counts, self.own)

    def change(self, other: Pod, node: Node, amount: int) -> None:
        """Update the counts for a pod that is added to (+1) or removed from (−1) a node.

        Terminating pods and the selector ``{}`` count here, unlike in ``of``.
        """
        if other.namespace != self.pod.namespace or not has_keys(self.constraints, node.labels):
            return
        for constraint, domains in zip(self.constraints, self.counts, strict=True):
            if constraint.matcher.matches(other.labels) and self.inclusion.admits(constraint, node):
                domains.add(node.labels[constraint.key], amount)

    def violation(self, node: NodeInfo) -> str | None:
        """Why the first failing constraint rejects the node: ``missing`` (label) or ``skew``. None if all pass."""
        labels = node.labels
        for constraint, domains, own in zip(self.constraints, self.counts, self.own, strict=True):
            domain = labels.get(constraint.key)
            if domain is None:
                return "missing"
            skew = domains.counts.get(domain, 0) + own - domains.minimum(constraint.min_domains)
            if skew > constraint.max_skew:
                return "skew"
        return None
