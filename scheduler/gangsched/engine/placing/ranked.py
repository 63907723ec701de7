"""Implements ``victimRanking``: during a preemption, each pod goes to the nodes whose victims cost least.

Upstream: ``RankNodes``.
"""

from __future__ import annotations

from collections.abc import Sequence

from attrs import define

from gangsched.engine.placing.pod_algorithm import Diagnosis, PodAlgorithm
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.framework import Framework
from gangsched_framework.objects import Pod
from gangsched_framework.preemption.ranking import RankNodes
from gangsched_framework.state.node_info import NodeInfo
from gangsched_framework.status import Status


@define(eq=False, kw_only=True)
class RankedAlgorithm(PodAlgorithm):
    """Finds a node for a preempting pod, trying first the nodes where the evictions would cost least.

    Nodes of equal eviction cost form a tier, and the tiers are searched from the cheapest on. Score plugins choose only
    among the nodes of the first tier that has a feasible node.
    """

    rank_nodes: RankNodes
    mark: int
    """Where the trial began in the snapshot's undo log."""

    def _search(
        self, framework: Framework, state: CycleState, pod: Pod, nodes: Sequence[NodeInfo], diagnosis: Diagnosis
    ) -> list[NodeInfo] | Status:
        # Upstream notes these nodes in Reserve and Unreserve. The undo log has them, without those that were reverted.
        taken = [node for _, node in self.snapshot.steps_since(self.mark)]
        for rank in self.rank_nodes(nodes, taken):
            if found := super()._search(framework, state, pod, rank, diagnosis):
                return found
        return []
