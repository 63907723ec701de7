"""``Preemption``: the base class of a plugin that evicts pods, with both post-filters."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from gangsched_framework.cycle_state import CycleState, PodGroupCycleState
from gangsched_framework.handle import Handle, PluginRunner
from gangsched_framework.infos import PoppedPodGroupInfo
from gangsched_framework.interface import PodGroupPostFilterResult, PostFilterResult, SchedulingFunction
from gangsched_framework.objects import Pod
from gangsched_framework.preemption import group_preemption, pod_preemption
from gangsched_framework.preemption.dry_runs import DryRun
from gangsched_framework.preemption.group_preemption import GroupPreemption
from gangsched_framework.preemption.guard import NOT_CACHED, Guard, VictimRules
from gangsched_framework.preemption.limits import Limits
from gangsched_framework.preemption.pod_preemption import PodPreemption
from gangsched_framework.preemption.potential_victims import LowerPriorityUnits
from gangsched_framework.preemption.row_memo import RowMemo
from gangsched_framework.preemption.rule import ANY_PRIORITY, CustomRule, PreemptionUnit
from gangsched_framework.preemption.units import UnitFinder
from gangsched_framework.status import Status, error, unresolvable, unschedulable


class Preemption:
    """The base class of a plugin that evicts pods. Override ``victims``, and if need be ``why_not_eligible``.

    It serves PostFilter and PodGroupPostFilter as DefaultPreemption does. It removes the pods that your rule allows,
    checks that the preemptor then fits, and puts back as many as it can, those that a disruption budget protects first.
    Then it returns the remaining victims and the nodes to nominate. Upstream: ``preemption.Evaluator``.

    A constructor of your own must call ``super().__init__(args, handle)``. That reads DefaultPreemption's two
    arguments, ``minCandidateNodesPercentage`` (10) and ``minCandidateNodesAbsolute`` (100).

    Attributes:
        handle: The plugin's ``Handle``.
    """

    prepares_state = True

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self.handle = handle
        self._victim_search = _Search(args, handle)

    # --- the policy ---------------------------------------------------------------------------------------------------

    def victims(self, preemptor: PreemptionUnit, running: Sequence[PreemptionUnit]) -> Iterable[PreemptionUnit]:
        """Return the units of ``running`` that the preemptor may evict.

        By default, these are the units of lower priority.

        ``running`` holds the units of one node, or for a group also those of the whole cluster, least important first.
        It has every priority, but not the preemptor's own running pods. Only the units that are in the way are evicted,
        and the last that you return are spared first.

        One attempt may call it many times, always before any victim is removed from the snapshot. Keep a count that
        depends on earlier victims in a local variable.
        """
        return (unit for unit in running if unit.priority < preemptor.priority)

    def why_not_eligible(self, preemptor: PreemptionUnit) -> str | None:
        """Return the reason why the preemptor may not evict, such as ``"it has waited less than a minute"``, or None if
        it may.

        You need not check ``preemptionPolicy: Never``, or whether its earlier victims are still terminating.
        """
        return None

    # --- the extension points -----------------------------------------------------------------------------------------

    def post_filter(
        self, state: CycleState, pod: Pod, statuses: Mapping[str, Status]
    ) -> tuple[PostFilterResult | None, Status | None]:
        """Choose the node with the cheapest victims for a pod without a group."""
        return self._victim_search.for_pod(self, state, pod, statuses)

    def pod_group_post_filter(
        self, state: PodGroupCycleState, root: PoppedPodGroupInfo, schedule: SchedulingFunction
    ) -> tuple[PodGroupPostFilterResult | None, Status | None]:
        """Find victims and nodes for a whole tree of groups, or evict nothing."""
        return self._victim_search.for_group(self, state, root, schedule)


class LowerPriorityPreemption(Preemption):
    """A ``Preemption`` that evicts only pods of lower priority. Its ``victims`` method receives no others.

    Prefer it if your rule only spares some of DefaultPreemption's victims. A replay can then skip the retries of a gang
    while no pod or group has a lower priority.
    """

    _may_read_clock = True

    def powerless(self, priority: int) -> bool:
        """Whether preemption cannot help, because no pod or group has a lower priority and no pod is on an unknown
        node.

        Takes constant time.

        It is always False if you override ``why_not_eligible``, because your reason may differ at each attempt.
        """
        if type(self).why_not_eligible is not Preemption.why_not_eligible:
            return False
        return UnitFinder(self.handle.forest, self.handle.snapshot).none_to_evict(priority)


def guard_preemption(plugins: Iterable[object], guard: Guard) -> None:
    """Make each ``Preemption`` among the plugins obey the stricter rules of a host that deletes real pods."""
    for plugin in plugins:
        if isinstance(plugin, Preemption):
            plugin._victim_search.guard = guard


class _Search:
    """The settings and caches of one ``Preemption``. It starts each attempt, and applies the guard to the result."""

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self.guard: Guard | None = None
        self._handle = handle
        self._percentage: int = args.get("minCandidateNodesPercentage", 10)
        self._absolute: int = args.get("minCandidateNodesAbsolute", 100)
        self._dry_runs: RowMemo[DryRun] | None = None if handle.oracle else RowMemo(handle)
        self._lower = LowerPriorityUnits(handle)

    def for_pod(
        self, plugin: Preemption, state: CycleState, pod: Pod, statuses: Mapping[str, Status]
    ) -> tuple[PostFilterResult | None, Status | None]:
        prefix, newest = pod_preemption.PREFIX, self._handle.newest(pod)
        if newest is None:
            return None, error(f'{prefix}pod "{pod.name}" not found')
        preemptor = PreemptionUnit(newest.entity_key, newest.priority, (newest,))
        if reason := plugin.why_not_eligible(preemptor):
            return None, unschedulable(_not_eligible(prefix, reason))
        framework, rules = self._framework(pod), self._rules()
        limits, custom = Limits(framework, plugin), self._custom_rule(plugin, preemptor)
        attempt = PodPreemption(
            self._handle, framework, state, pod, newest, statuses, limits, self._dry_runs, rules, custom
        )
        result, status = attempt.run(self._percentage, self._absolute)
        if result is not None and (reason := self._guard_refusal(pod.uid, result.victims)):
            return PostFilterResult(nominated_node=""), unresolvable(_not_eligible(prefix, reason))
        return result, status

    def for_group(
        self, plugin: Preemption, state: PodGroupCycleState, root: PoppedPodGroupInfo, schedule: SchedulingFunction
    ) -> tuple[PodGroupPostFilterResult | None, Status | None]:
        preemptor = PreemptionUnit(root.key, root.priority, tuple([info.pod for info in root.members()]))
        if reason := plugin.why_not_eligible(preemptor):
            return None, unschedulable(_not_eligible(group_preemption.PREFIX, reason))
        framework = self._framework(preemptor.pods[0])
        limits, custom = Limits(framework, plugin), self._custom_rule(plugin, preemptor)
        attempt = GroupPreemption(self._handle, framework, root, limits, self._lower, self._rules(), custom)
        result, status = attempt.run(state, schedule)
        if result is not None and (reason := self._guard_refusal(root.tree.group.uid, result.victims)):
            return NOT_CACHED, unresolvable(_not_eligible(pod_preemption.PREFIX, reason))
        return result, status

    def _custom_rule(self, plugin: Preemption, preemptor: PreemptionUnit) -> CustomRule | None:
        """None if ``victims`` is not overridden. The search may then use what it has cached by priority."""
        if type(plugin).victims is Preemption.victims:
            return None
        below = preemptor.priority if isinstance(plugin, LowerPriorityPreemption) else ANY_PRIORITY
        return CustomRule(plugin.victims, preemptor, self._handle.forest, below)

    def _framework(self, pod: Pod) -> PluginRunner:
        framework = self._handle.framework_for(pod.scheduler_name)
        assert framework is not None
        return framework

    def _rules(self) -> VictimRules | None:
        return None if self.guard is None else VictimRules(self.guard, self._handle)

    def _guard_refusal(self, uid: str, victims: Iterable[Pod]) -> str:
        if self.guard is None or all(victim.deleting for victim in victims):
            return ""
        return self.guard.refusal(uid)


def _not_eligible(prefix: str, reason: str) -> str:
    return f"{prefix}not eligible, as {reason}."
