"""Stricter rules than kube-scheduler's, for a host whose evictions delete real pods. Without a guard none applies."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import Protocol

from gangsched_framework.handle import Handle
from gangsched_framework.interface import PodGroupPostFilterResult
from gangsched_framework.objects import POD, Pod
from gangsched_framework.preemption.candidates import Candidate
from gangsched_framework.preemption.disruption import compile_budgets
from gangsched_framework.preemption.units import Unit

NOT_CACHED = PodGroupPostFilterResult({})
"""The result to return with a guard's refusal. It prevents caching the failure, as the guard's answer may change."""
_OVERDUE = 60 * 10**9
"""A pod that outlasts its grace period by this long may never go."""
_MIRROR = "kubernetes.io/config.mirror"
"""Marks the API's copy of a static pod. Deleting it frees nothing: the pod runs on, and the kubelet copies it again."""


class Guard(Protocol):
    """What the host has learnt from earlier evictions."""

    def protected(self) -> Collection[str]:
        """The uids of the pods that must not be victims."""
        ...

    def refusal(self, preemptor_uid: str) -> str:
        """Why this pod or group may not evict any pod now; '' if it may."""
        ...


class VictimRules:
    """For one attempt. Prefers terminating pods, then low priorities, then pods that break no gang."""

    def __init__(self, guard: Guard, handle: Handle) -> None:
        self._handle = handle
        self.protected = guard.protected()
        self._surplus: dict[str, int] = {}
        # A gang that is evicted whole is a victim on each of its nodes, so these keep what was read from its pods.
        self._spared: dict[Unit, bool] = {}
        self._termination_ranks: dict[Unit, int] = {}
        self._whole_gangs: dict[Unit, set[tuple[int, str]]] = {}

    def allowed(self, units: Iterable[Unit]) -> list[Unit]:
        return [unit for unit in units if not self._is_spared(unit)]

    def _is_spared(self, unit: Unit) -> bool:
        if unit not in self._spared:
            self._spared[unit] = any(pod.uid in self.protected or _MIRROR in pod.annotations for pod, _ in unit.pods)
        return self._spared[unit]

    def cheapest_first(self, units: Sequence[Unit]) -> list[Unit]:
        """The units of one gang stay together, and so do those of one node. A node with fewer of them goes first."""
        violating, _ = compile_budgets(tuple(self._handle.disruption_budgets), True).split(units)
        on_node = Counter(unit.pods[0][1].row for unit in units)
        gangs: dict[Unit, tuple[int, str]] = {}

        def cost(unit: Unit) -> tuple[object, ...]:
            row = unit.pods[0][1].row
            return (
                self._termination_rank(unit),
                unit in violating,
                unit.priority,
                gangs.get(unit, ()),
                on_node[row],
                row,
            )

        ordered, taken = sorted(self.allowed(reversed(units)), key=cost), Counter[str]()
        for unit in ordered:  # Cheapest first, so that a gang's cheapest members count as its surplus.
            gangs[unit] = max(self._gang(pod, taken) for pod, _ in unit.pods)
        return sorted(ordered, key=cost)

    def rank(self, candidate: Candidate) -> tuple[int, ...]:
        violations, priority, *rest = candidate.rank
        taken = Counter[str]()
        costs = sorted(cost for unit in candidate.victims for cost in self._gangs(unit, taken))
        broken = sum({root: size for size, root in costs}.values())
        return max(map(self._termination_rank, candidate.victims)), violations, priority, broken, *rest

    def _termination_rank(self, unit: Unit) -> int:
        """0 if all its pods are terminating, 1 if one runs, 2 if one is stuck terminating."""
        if unit not in self._termination_ranks:
            deadlines, now = (pod.deletion_timestamp for pod, _ in unit.pods), self._handle.clock.time
            ranks = (1 if deadline is None else 2 * (now > deadline + _OVERDUE) for deadline in deadlines)
            self._termination_ranks[unit] = max(ranks)
        return self._termination_ranks[unit]

    def _gangs(self, unit: Unit, taken: Counter[str]) -> set[tuple[int, str]]:
        """Return the distinct results of ``_gang`` for the unit's pods."""
        if unit.key.kind == POD:
            return {self._gang(unit.pods[0][0], taken)}
        if unit not in self._whole_gangs:  # no other victim draws on the surplus of its groups
            self._whole_gangs[unit] = {self._gang(pod, taken) for pod, _ in unit.pods}
        return self._whole_gangs[unit]

    def _gang(self, pod: Pod, taken: Counter[str]) -> tuple[int, str]:
        """The cost of evicting a pod from its gang: the gang's minimum, and its root.

        The cost is 0 for a pod without a gang, and 1 for a surplus member. ``taken`` counts each group's earlier
        victims, which use up its surplus. This call adds the pod to it.
        """
        forest = self._handle.forest
        group = None if pod.group_key is None else forest.group(pod.group_key)
        if group is None or (group.required <= 1 and not group.parent_name):
            return 0, ""
        if group.key not in self._surplus:
            staying = sum(not each.deleting for each in forest.scheduled_pods(group.key).values())
            self._surplus[group.key] = staying - group.required
        taken[group.key] += not pod.deleting
        size = 1 if taken[group.key] <= self._surplus[group.key] else group.required
        return size, forest.root(group.key) or group.key
