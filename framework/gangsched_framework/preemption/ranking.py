"""Ranks nodes by the victims that they would cost a gang, as in Kubernetes 1.38 (CompareVictimSets)."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import cached_property

from gangsched_framework.handle import Handle
from gangsched_framework.objects import COMPOSITE_POD_GROUP, POD, POD_GROUP
from gangsched_framework.preemption.disruption import compile_budgets
from gangsched_framework.preemption.potential_victims import PotentialVictims
from gangsched_framework.preemption.units import Unit, by_node
from gangsched_framework.state.node_info import NodeInfo

RankNodes = Callable[[Sequence[NodeInfo], Iterable[str]], Sequence[Sequence[NodeInfo]]]
"""Takes nodes, and the names of those that earlier pods of the trial have taken. Returns ranks of nodes, best first."""
RANK_NODES = "DefaultPreemption/rankNodes"
"""The key under which a PodGroupPostFilter plugin offers a ``RankNodes`` in the state, while it calls ``schedule``."""
ONE_TURN = "Reclaim/oneTurn"
"""While the state holds True under this key, ``schedule`` places only the tree's minimum, or else its next turn.

With False, it places every pod that fits. With either, it leaves out the pods of children that were reverted.
"""

_KINDS = (POD, POD_GROUP, COMPOSITE_POD_GROUP)
"""The cheapest first. A member that is evicted alone counts as a pod."""

Pairs = tuple[tuple[int, int], ...]


class VictimRanking:
    """Ranks nodes by the cost of evicting their pods, during one trial placement of a preempting gang.

    Calling the object returns lists of nodes of equal cost, the cheapest list first. Nothing is computed before the
    first call.
    """

    def __init__(self, handle: Handle, potential: PotentialVictims) -> None:
        self._handle, self._potential = handle, potential
        self._costs: dict[tuple[Unit, ...], tuple[Pairs, Pairs]] = {}

    def __call__(self, nodes: Sequence[NodeInfo], taken: Iterable[str]) -> list[list[NodeInfo]]:
        # As upstream, a pod condemns every victim on its node, even if it would fit beside some of them.
        condemned = dict.fromkeys(unit for name in taken for unit in self._by_node.get(name, ()))
        budgets = compile_budgets(tuple(self._handle.disruption_budgets))
        left = budgets.left_after(condemned)
        ranks: defaultdict[tuple[int, Pairs, Pairs], list[NodeInfo]] = defaultdict(list)
        for node in nodes:
            victims = tuple(unit for unit in self._by_node.get(node.name, ()) if unit not in condemned)
            violating, _ = budgets.split(victims[::-1], left)  # the least important use up the allowed disruptions
            if victims not in self._costs:
                self._costs[victims] = _cost(victims)
            ranks[sum(violating.values()), *self._costs[victims]].append(node)
        return [ranks[cost] for cost in sorted(ranks)]

    @cached_property
    def _by_node(self) -> dict[str, list[Unit]]:
        """Maps each node's name to the potential victims that have a pod on that node, most important victim first."""
        return by_node(self._potential.units())


def _cost(victims: Sequence[Unit]) -> tuple[Pairs, Pairs]:
    """Return a sort key for the cost of evicting these victims. A smaller key means a cheaper eviction.

    Two sets of victims are compared by how many pods they hold at each priority, highest priority first. If those
    counts are equal, the victims are compared one by one, most important first. Each is compared by its kind (pod,
    PodGroup or CompositePodGroup), and then by its number of pods.
    """
    pods: Counter[int] = Counter()
    for unit in victims:
        pods[unit.priority] += len(unit.pods)
    by_importance = sorted(
        ((unit.priority, _KINDS.index(unit.key.kind), len(unit.pods)) for unit in victims), reverse=True
    )
    return tuple(sorted(pods.items(), reverse=True)), tuple((kind, size) for _, kind, size in by_importance)
