"""binpack: prefers the node that the task would leave fullest."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

from gangsched_framework.handle import Handle
from gangsched_framework.interface import MAX_NODE_SCORE
from gangsched_framework.resources import CPU, MEMORY
from gangsched_framework.volcano import NodeInfo, Session, TaskInfo
from gangsched_plugins.volcano.base import InTreePlugin, names_in


def resource_weights(args: Mapping[str, Any], prefix: str) -> dict[str, int]:
    """The weights of CPU, memory and the resources listed in ``PREFIX.resources``. A negative one counts as 1."""
    weights = {name: args.get(f"{prefix}.resources.{name}", 1) for name in names_in(args[f"{prefix}.resources"])}
    weights |= {CPU: args[f"{prefix}.cpu"], MEMORY: args[f"{prefix}.memory"]}
    return {name: 1 if weight < 0 else weight for name, weight in weights.items()}


class Binpack(InTreePlugin):
    name = "binpack"
    defaults: ClassVar[Mapping[str, Any]] = {
        "binpack.weight": 1,
        "binpack.cpu": 1,
        "binpack.memory": 1,
        "binpack.resources": "",
        "binpack.resources.*": 1,
    }

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        super().__init__(args, handle)
        self._by_name = resource_weights(self.args, "binpack")
        self._scale: int = MAX_NODE_SCORE * self.args["binpack.weight"]

    def on_session_open(self, session: Session) -> None:
        self._weights = [self._by_name.get(name, 0) for name in session.resources]
        if self._scale:
            session.add_node_order(self._score)

    def _score(self, task: TaskInfo, node: NodeInfo) -> float:
        """A requested resource that the node lacks scores 0 and still counts in the mean (BinPackingScore)."""
        score, weights = 0.0, 0
        for at, amount in task.needs:
            weight, allocatable = self._weights[at], node.allocatable[at]
            if not amount or not weight:
                continue
            weights += weight
            if allocatable:
                if amount > node.idle[at]:
                    return 0.0
                score += float(allocatable - node.idle[at] + amount) * weight / allocatable
        return score / weights * self._scale if weights else 0.0
