"""Stricter rules than kube-scheduler's, for a host whose evictions delete real pods. Without a guard none applies."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from typing import Protocol

from gangsched_framework.handle import Handle
from gangsched_framework.interface import PodGroupPostFilterResult
from gangsched_framework.objects import Pod
from gangsched_framework.preemption.candidates import Candidate
from gangsched_framework.preemption.disruption import compile_budgets
from gangsched_framework.preemption.units import Unit, pods_of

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

    def allowed(self, units: Iterable[Unit]) -> list[Unit]:
        def spared(pod: Pod) -> bool:
            return pod.uid in self.protected or _MIRROR in pod.annotations

        return [unit for unit in units if not any(spared(pod) for pod, _ in unit.pods)]

    def cheapest_first(self, units: Sequence[Unit]) -> list[Unit]:
        """The units of one gang stay together, and so do those of one node. A node with fewer of them goes first."""
        violating, _ = compile_budgets(tuple(self._handle.disruption_budgets), True).split(units)
        on_node = Counter(unit.pods[0][1].row for unit in units)
        gangs: dict[Unit, tuple[int, str]] = {}

        def cost(unit: Unit) -> tuple[object, ...]:
            row = unit.pods[0][1].row
            return (
                self._termination_rank([unit]),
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
        sizes = {root: size for size, root in sorted(self._gang(pod, taken) for pod in pods_of(candidate.victims))}
        broken = sum(sizes.values())
        return self._termination_rank(candidate.victims), violations, priority, broken, *rest

    def _termination_rank(self, units: Sequence[Unit]) -> int:
        """0 if all their pods are terminating, 1 if one runs, 2 if one is stuck terminating."""
        deadlines, now = (pod.deletion_timestamp for pod in pods_of(units)), self._handle.clock.time
        return max(1 if deadline is None else 2 * (now > deadline + _OVERDUE) for deadline in deadlines)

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
