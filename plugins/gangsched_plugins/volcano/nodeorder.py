"""nodeorder: a weighted sum of kube-scheduler's scores."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, ClassVar

from gangsched_framework.cycle_state import CycleState
from gangsched_framework.runtime.run_pod import run_pre_score, run_score
from gangsched_framework.status import Status
from gangsched_framework.volcano import NodeInfo, Session, TaskInfo
from gangsched_plugins.volcano.base import InTreePlugin

_BALANCED = {"resources": [{"name": "cpu"}, {"name": "memory"}, {"name": "nvidia.com/gpu"}]}
_SCORERS: Mapping[str, tuple[int, str, Mapping[str, Any]]] = {
    "leastrequested.weight": (1, "NodeResourcesFit", {"scoringStrategy": {"type": "LeastAllocated"}}),
    "mostrequested.weight": (0, "NodeResourcesFit", {"scoringStrategy": {"type": "MostAllocated"}}),
    "balancedresource.weight": (1, "NodeResourcesBalancedAllocation", _BALANCED),
    "nodeaffinity.weight": (2, "NodeAffinity", {}),
    "podaffinity.weight": (2, "InterPodAffinity", {"hardPodAffinityWeight": 0}),
    "tainttoleration.weight": (3, "TaintToleration", {}),
    "imagelocality.weight": (1, "ImageLocality", {}),
    "podtopologyspread.weight": (2, "PodTopologySpread", {}),
}
"""By argument: its default, the kube plugin, and the arguments that Volcano gives that plugin."""


class NodeOrder(InTreePlugin):
    name = "nodeorder"
    defaults: ClassVar[Mapping[str, Any]] = {argument: scorer[0] for argument, scorer in _SCORERS.items()}
    _scorers: Sequence[tuple[Any, int]] = ()

    def on_session_open(self, session: Session) -> None:
        if not self._scorers:
            wanted = [(name, args, self.args[argument]) for argument, (_, name, args) in _SCORERS.items()]
            self._scorers = [(session.kube_plugin(name, args), weight) for name, args, weight in wanted if weight]
        session.add_batch_node_order(self._scores, self._scorers)

    def _scores(self, task: TaskInfo, nodes: Sequence[NodeInfo]) -> Sequence[float]:
        """If a scorer fails on a malformed preference, all nodes score 0."""
        state, views = CycleState(), [self.handle.snapshot.all_nodes[node.row] for node in nodes]
        preparing = [plugin for plugin, _ in self._scorers if hasattr(plugin, "pre_score")]
        table = run_pre_score(preparing, state, task.pod, views) or run_score(self._scorers, state, task.pod, views)
        return [0] * len(nodes) if isinstance(table, Status) else table.total
