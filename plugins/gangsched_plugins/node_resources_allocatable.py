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
    """Arguments: ``mode`` (``Least`` or ``Most``), and ``resources``, each with a ``name`` and a ``weight``."""

    name = "NodeResourcesAllocatable"
    locality = "node"

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self._sign = 1 if args.get("mode") == "Most" else -1
        given: dict[str, int] = {each["name"]: each["weight"] for each in args.get("resources") or ()}
        self._weights = given or _DEFAULT_WEIGHTS

    def score(self, state: CycleState, pod: Pod, node: NodeInfo) -> int:
        return self._raw_score(node.node)

    def normalize_score(self, state: CycleState, pod: Pod, nodes: Sequence[NodeInfo], scores: list[int]) -> None:
        """Stretch the scores of the feasible nodes over 0 to 100."""
        lowest, highest = min(scores), max(scores)
        scores[:] = [(score - lowest) * 100 // max(highest - lowest, 1) for score in scores]

    def _raw_score(self, node: Node) -> int:
        """The weighted mean of what the node offers, whatever its pods use. As upstream, pod slots count as 0."""
        total = sum(node.allocatable.get(name) * weight for name, weight in self._weights.items() if name != "pods")
        return self._sign * (total // sum(self._weights.values()))

    def columns(self, pod: Pod, table: NodeTable) -> Columns | None:
        """The same scores for all nodes at once. This is optional, and only saves time."""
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
