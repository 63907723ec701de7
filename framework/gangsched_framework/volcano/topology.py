"""The tree of HyperNodes over the nodes of a session."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cached_property, lru_cache

import numpy as np
from attrs import define, field

from gangsched_framework.hypernodes import HyperNode, compile_pattern, link_parents
from gangsched_framework.objects import Node
from gangsched_framework.placement import Placement
from gangsched_framework.status import Rows

TOP = "<cluster-top-hypernode>"


@define(eq=False)
class HyperNodeInfo:
    """A HyperNode with all nodes below it. ``path`` lists the HyperNodes from this one to the top.

    ``index`` is its position in ``Topology.hypernodes``.
    """

    name: str
    tier: int
    index: int
    placement: Placement = field(repr=False)
    path: list[HyperNodeInfo] = field(factory=list, repr=False)
    children: list[HyperNodeInfo] = field(factory=list, repr=False)

    def joined(self, other: HyperNodeInfo | None) -> HyperNodeInfo:
        """Return the lowest common ancestor of this HyperNode and the other."""
        return self if other is None or other is self else next(each for each in self.path if each in other.path)

    def __str__(self) -> str:
        return "the cluster" if self.name == TOP else f"HyperNode {self.name}"


Gradients = Sequence[Sequence[HyperNodeInfo]]
"""Lists of HyperNodes. An action tries the next list only if no HyperNode of the one before works."""


def capped(gradients: Gradients, limit: int) -> Gradients:
    """The gradients that contain the first ``limit`` HyperNodes.

    The last gradient is kept whole. Volcano takes a random part of it in each session, and so tries all of it sooner or
    later.
    """
    return [gradient for at, gradient in enumerate(gradients) if sum(map(len, gradients[:at])) < limit]


class Topology:
    """The HyperNodes of a session.

    ``hypernodes`` is ordered by tier and name. The last is ``top``, which Volcano adds one tier above all others.

    ``problem`` says why the HyperNodes form no tree, or is ''.
    """

    def __init__(
        self, written: Collection[HyperNode] = (), nodes: Sequence[Node] = (), tie_key: Callable[[str], str] = str
    ) -> None:
        ordered = sorted(written, key=lambda each: (each.tier, tie_key(each.name)))
        parents, problems = link_parents(ordered)
        self.problem = next(iter(problems.values()), "")
        self.tier_names = {each.tier_name: each.tier for each in ordered if each.tier_name}
        self.top = HyperNodeInfo(TOP, ordered[-1].tier + 1 if ordered else 1, len(ordered), Placement(TOP))
        infos = {each.name: HyperNodeInfo(each.name, each.tier, at, Placement("")) for at, each in enumerate(ordered)}
        self.hypernodes = [*infos.values(), self.top]
        for info in self.hypernodes:
            info.path.append(info)
            while info.path[-1] is not self.top:
                info.path.append(infos.get(parents.get(info.path[-1].name, ""), self.top))
            for parent in info.path[1:2]:
                parent.children.append(info)
        rows: dict[HyperNodeInfo, set[int]] = {info: set() for info in infos.values()}
        for info, own in zip(rows, selected_rows(ordered, nodes), strict=False):
            for above in info.path[:-1]:
                rows[above] |= own
        for info, below in rows.items():
            info.placement = Placement(info.name, tuple(sorted(below)))
        self._size = len(nodes)
        self._below: dict[tuple[HyperNodeInfo, int], Gradients] = {}

    def rows(self, hypernode: HyperNodeInfo) -> Sequence[int]:
        """Return the positions of a HyperNode's nodes in ``Session.nodes``."""
        return range(self._size) if hypernode.placement.rows is None else hypernode.placement.rows

    @cached_property
    def holders(self) -> list[list[HyperNodeInfo]]:
        """For each node, the HyperNodes that hold it, lowest first."""
        found: list[list[HyperNodeInfo]] = [[] for _ in range(self._size)]
        for hypernode in self.hypernodes:
            for row in self.rows(hypernode):
                found[row].append(hypernode)
        return found

    @cached_property
    def by_tier(self) -> dict[int, Rows]:
        """For each tier, lowest first, the index of each node's HyperNode in that tier; -1 if it has none."""
        found = {tier: np.full(self._size, -1, np.intp) for tier in sorted({each.tier for each in self.hypernodes})}
        for hypernode in reversed(self.hypernodes):
            found[hypernode.tier][list(self.rows(hypernode))] = hypernode.index
        return found

    def leaf(self, row: int) -> HyperNodeInfo | None:
        """Return the node's HyperNode in the lowest tier (FindHyperNodeForNode)."""
        lowest = self.holders[row][0]
        return lowest if lowest.tier == self.hypernodes[0].tier else None

    def spanning(self, rows: Sequence[int]) -> HyperNodeInfo | None:
        """Return the lowest HyperNode that holds all these nodes, or None if no node is given."""
        holders = self.holders
        return next(each for each in holders[rows[0]] if all(each in holders[row] for row in rows)) if rows else None

    def allowed(self, within: HyperNodeInfo, tier: int, allocated: HyperNodeInfo | None) -> Gradients:
        """Return the HyperNodes inside ``within``, of at most ``tier``, that may take more pods.

        Grouped by tier, lowest first.

        ``allocated`` spans the pods that are placed already. The new pods must share a HyperNode of at most ``tier``
        with them.
        """
        if allocated is not None:
            if allocated.tier > tier:
                return ()
            while allocated is not self.top and allocated.path[1].tier <= tier:
                allocated = allocated.path[1]
            if within in allocated.path:
                within = allocated
            elif allocated not in within.path:
                return ()
        if (within, tier) not in self._below:
            below, tiers = [within], dict[int, list[HyperNodeInfo]]()
            for each in below:
                below += each.children
            for each in sorted(below, key=lambda each: each.index):
                if each.tier <= tier:
                    tiers.setdefault(each.tier, []).append(each)
            self._below[within, tier] = list(tiers.values())
        return self._below[within, tier]


def selected_rows(hypernodes: Sequence[HyperNode], nodes: Sequence[Node]) -> Iterable[set[int]]:
    """For each HyperNode, the rows of the nodes that it selects directly, not through its children."""
    row_of = {node.name: row for row, node in enumerate(nodes)}
    names = tuple(row_of)
    by_label: dict[str, dict[str | None, list[int]]] = {}
    for hypernode in hypernodes:
        rows = {row_of[name] for name in hypernode.nodes if name in row_of}
        for pattern in hypernode.patterns:
            rows.update(_matching(pattern, names))
        for selector in hypernode.selectors:
            among: Sequence[int] = range(len(nodes))
            for key, value in selector.match_labels:
                if key not in by_label:
                    by_label[key] = {}
                    for row, node in enumerate(nodes):
                        by_label[key].setdefault(node.labels.get(key), []).append(row)
                among = min(among, by_label[key].get(value, []), key=len)
            rows.update(row for row in among if selector.matches(nodes[row].labels))
        yield rows


@lru_cache(1 << 10)
def _matching(pattern: str, names: tuple[str, ...]) -> list[int]:
    search = compile_pattern(pattern).search
    return [row for row, name in enumerate(names) if search(name)]
