"""NodeResourcesAllocatable of scheduler-plugins: prefers the smallest nodes, or the largest."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gangsched_framework.api import Columns, CycleState, Handle, Node, NodeInfo, NodeTable, Pod
from gangsched_framework.columns import DomainScore, Scores, View

_DEFAULT_WEIGHTS = {"cpu": 1 << 20, "memory": 1}
"""A millicore weighs as much as a MiB."""


class NodeResourcesAllocatable:
    """A Score plugin that prefers the nodes with the least, or the most, allocatable resources.

    The argument ``mode`` is ``Least`` (the default) or ``Most``. The argument ``resources`` lists the resources to
    compare, each with a ``name`` and a ``weight``.
    """

    name = "NodeResourcesAllocatable"
    locality = "node"

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self._sign = 1 if args.get("mode") == "Most" else -1
        given: dict[str, int] = {each["name"]: each["weight"] for each in args.get("resources") or ()}
        self._weights = given or _DEFAULT_WEIGHTS

    def score(self, state: CycleState, pod: Pod, node: NodeInfo) -> int:
        return self._raw_score(node.node)

    def normalize_score(self, state: CycleState, pod: Pod, nodes: Sequence[NodeInfo], scores: list[int]) -> None:
        """Rescale the feasible nodes' scores in place, so that the lowest becomes 0 and the highest 100."""
        lowest, highest = min(scores), max(scores)
        scores[:] = [(score - lowest) * 100 // max(highest - lowest, 1) for score in scores]

    def _raw_score(self, node: Node) -> int:
        """Return the weighted mean of the node's allocatable resources, negated in the mode ``Least``.

        The requests of the node's pods are not subtracted. As in the upstream plugin, the resource ``pods`` counts as
        0.
        """
        total = sum(node.allocatable.get(name) * weight for name, weight in self._weights.items() if name != "pods")
        return self._sign * (total // sum(self._weights.values()))

    def columns(self, pod: Pod, table: NodeTable) -> Columns | None:
        """Return a vectorised form of this plugin's scoring, with which the engine scores all nodes at once.

        The scores equal those of ``score`` and ``normalize_score``, so this method only saves time. Returns None if the
        scores would overflow 64-bit integers.
        """
        raw = np.array([self._raw_score(node) for node in table.nodes], np.int64)
        sizes, size_of_row = np.unique(raw, return_inverse=True)
        if len(sizes) <= 1:
            return Columns()  # equal nodes all score 0
        if np.abs(sizes).max() >= 1 << 56:
            return None  # 100 times that would overflow

        def scores(view: View, feasible: NDArray[np.int64] | None) -> Scores:
            own = raw[view.rows]
            counted = own if feasible is None else own[feasible > 0]
            lowest, highest = (int(counted.min()), int(counted.max())) if len(counted) else (0, 0)
            return np.clip((own - lowest) * 100 // max(highest - lowest, 1), 0, 100)

        return Columns(score=DomainScore([size_of_row], scores))
