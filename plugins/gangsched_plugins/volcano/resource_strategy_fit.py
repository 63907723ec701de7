"""resource-strategy-fit: packs some resources and spreads others, and keeps ordinary pods off scarce nodes."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Any, ClassVar

from gangsched_framework.accounting.vectors import minus
from gangsched_framework.handle import Handle
from gangsched_framework.interface import MAX_NODE_SCORE
from gangsched_framework.resources import CPU, MEMORY
from gangsched_framework.status import Status, unresolvable
from gangsched_framework.volcano import (
    NodeInfo,
    Session,
    TaskInfo,
)
from gangsched_plugins.volcano.base import InTreePlugin, names_in

_WEIGHT = "resourceStrategyFitWeight"
_POD_TYPE = "volcano.sh/resource-strategy-scoring-type"
_POD_WEIGHTS = "volcano.sh/resource-strategy-weight"
_LEAST, _MOST = "LeastAllocated", "MostAllocated"

Strategies = Mapping[str, tuple[str, int]]
"""The scoring type and the weight of each resource."""


class ResourceStrategyFit(InTreePlugin):
    name = "resource-strategy-fit"
    defaults: ClassVar[Mapping[str, Any]] = {_WEIGHT: 10, "resources": {}, "sra": {}, "proportional": {}}
    layouts: ClassVar[Mapping[str, Any]] = {
        "resources": {"*": {"type": (_LEAST, _MOST), "weight": 1}},
        "sra": {"enable": False, "resources": "", "weight": 0, "resourceWeight": {"*": 1}},
        "proportional": {"enable": False, "resources": "", "resourceProportion": {"*": 1.0}},
    }

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        super().__init__(args, handle)
        self._weight: int = self.args[_WEIGHT] if self.args[_WEIGHT] >= 0 else self.defaults[_WEIGHT]
        sra = self.args["sra"] if self.args["sra"].get("enable") else {}
        kept = self.args["proportional"] if self.args["proportional"].get("enable") else {}
        self._scarce_weight: int = sra.get("weight", 0)
        self._scarce = {name: _factor(sra, "resourceWeight", name) for name in names_in(sra.get("resources", ""))}
        self._proportions = {
            name: [_factor(kept, "resourceProportion", f"{name}.{base}") for base in (CPU, MEMORY)]
            for name in names_in(kept.get("resources", ""))
        }

    @staticmethod
    def without_effect(args: Mapping[str, Any], /) -> Iterator[str]:
        for key in args.get("resources", ()):
            if key == "*" or "*" in key[:-1]:
                yield f"Volcano ignores the resource {key!r}; a pattern is a prefix and one *, such as nvidia.com/*"
        sra = args.get("sra", {})
        if sra.get("enable") and sra.get("weight", 0) <= 0:
            yield "the sra policy has no effect without a weight above 0; set its weight"

    def on_session_open(self, session: Session) -> None:
        self._names = names = session.resources
        self._strategies = {name: found for name in names if (found := self._strategy(name))}
        self._reserves = [(names.index(name), rates) for name, rates in self._proportions.items() if name in names]
        session.add_node_order(lambda task, node: self._fit_score(task, node) + self._scarcity_score(task, node))
        session.add_task_kind(lambda t: (t.pod.annotations.get(_POD_TYPE), t.pod.annotations.get(_POD_WEIGHTS)))
        if self._proportions:
            session.add_predicate(self._keeps_proportions)

    def _strategy(self, resource: str) -> tuple[str, int] | None:
        """The entry of that name, else the longest ``prefix*`` that matches."""
        written = self.args["resources"] or {CPU: {}, MEMORY: {}}
        patterns = [key for key in written if key[1:].endswith("*") and resource.startswith(key[:-1])]
        entry = written.get(resource if resource in written else max(patterns, key=len, default=""))
        return None if entry is None else (entry.get("type", _LEAST), max(entry.get("weight", 1), 1))

    def _fit_score(self, task: TaskInfo, node: NodeInfo) -> float:
        own = task.pod.annotations
        strategies = _of_pod(own[_POD_TYPE], own.get(_POD_WEIGHTS, "")) if own.get(_POD_TYPE) else self._strategies
        score, weights = 0.0, 0
        for at, amount in task.needs:
            if not amount or self._names[at] not in strategies:
                continue
            (kind, weight), allocatable, left = (
                strategies[self._names[at]],
                node.allocatable[at],
                node.idle[at] - amount,
            )
            weights += weight
            if weight and allocatable and kind in (_LEAST, _MOST):
                if left < 0:
                    return 0.0
                score += float(left if kind == _LEAST else allocatable - left) * weight / allocatable
        return score / max(weights, 1) * (MAX_NODE_SCORE * self._weight)

    def _scarcity_score(self, task: TaskInfo, node: NodeInfo) -> float:
        """The fewer of the scarce resources a node has, the higher (sraScore)."""
        total = sum(self._scarce.values())
        if self._scarce_weight <= 0 or not total or any(n and not node.allocatable[at] for at, n in task.needs):
            return 0.0
        present = sum(self._scarce.get(name, 0) for name, n in zip(self._names, node.allocatable, strict=True) if n)
        return (1 - present / total) * (MAX_NODE_SCORE * self._scarce_weight)

    def _keeps_proportions(self, task: TaskInfo, node: NodeInfo) -> Status | None:
        """A task that requests none of the listed resources must leave CPU and memory for each idle unit of them."""
        if any(task.request[at] for at, _ in self._reserves):
            return None
        cpu, memory = minus(node.idle[:2], task.request[:2])
        for at, (cpus, gigabytes) in self._reserves:
            if node.allocatable[at] and (cpu < node.idle[at] * cpus or memory < node.idle[at] * gigabytes * 1e6):
                return unresolvable(f"proportional of resource {self._names[at]} check failed")
        return None


def _factor(section: Mapping[str, Any], table: str, key: str) -> float:
    written: float = section.get(table, {}).get(key, 1)
    return 1 if written < 0 else written


@lru_cache(256)
def _of_pod(kind: str, text: str) -> Strategies:
    """A pod's own strategy. With malformed weights, every node scores 0."""
    try:
        weights = json.loads(text).items()
    except ValueError, AttributeError, RecursionError:
        return {}
    valid = all(type(weight) is int and abs(weight) < 2**63 for _, weight in weights)
    return {name: (kind, weight) for name, weight in weights} if valid else {}
