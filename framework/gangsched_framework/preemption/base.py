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
from gangsched_framework.preemption.rule import CustomRule, PreemptionUnit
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
        # The names are mangled, so that a subclass may choose any names for its own attributes.
        self.__percentage: int = args.get("minCandidateNodesPercentage", 10)
        self.__absolute: int = args.get("minCandidateNodesAbsolute", 100)
        self.__guard: Guard | None = None
        self.__dry_runs: RowMemo[DryRun] | None = None if handle.oracle else RowMemo(handle)
        self.__lower = LowerPriorityUnits(handle)

    # --- the policy ---------------------------------------------------------------------------------------------------

    def victims(self, preemptor: PreemptionUnit, running: Sequence[PreemptionUnit]) -> Iterable[PreemptionUnit]:
        """The units of ``running`` that the preemptor may evict. By default, those of lower priority.

        ``running`` holds the units of one node, or for a group also those of the whole cluster, least important first.
        It has every priority, but not the preemptor's own running pods. Only the units that are in the way are evicted,
        and the last that you return are spared first.

        One attempt may call it many times, always before any victim is removed from the snapshot. Keep a count that
        depends on earlier victims in a local variable.
        """
        return (unit for unit in running if unit.priority < preemptor.priority)

    def why_not_eligible(self, preemptor: PreemptionUnit) -> str | None:
        """Why the preemptor may evict nothing, such as ``"it has waited less than a minute"``; None if it may.

        You need not check ``preemptionPolicy: Never``, or whether its earlier victims are still terminating.
        """
        return None

    # --- the extension points -----------------------------------------------------------------------------------------

    def post_filter(
        self, state: CycleState, pod: Pod, statuses: Mapping[str, Status]
    ) -> tuple[PostFilterResult | None, Status | None]:
        """Choose the node with the cheapest victims for a pod without a group."""
        prefix, newest = pod_preemption.PREFIX, self.handle.newest(pod)
        if newest is None:
            return None, error(f'{prefix}pod "{pod.name}" not found')
        preemptor = PreemptionUnit(newest.entity_key, newest.priority, (newest,))
        if reason := self.why_not_eligible(preemptor):
            return None, unschedulable(_not_eligible(prefix, reason))
        framework, rules = self.__framework(pod), self.__rules()
        limits, custom = Limits(framework, self), self.__custom_rule(preemptor)
        attempt = PodPreemption(
            self.handle, framework, state, pod, newest, statuses, limits, self.__dry_runs, rules, custom
        )
        result, status = attempt.run(self.__percentage, self.__absolute)
        if result is not None and (reason := self.__guard_refusal(pod.uid, result.victims)):
            return PostFilterResult(nominated_node=""), unresolvable(_not_eligible(prefix, reason))
        return result, status

    def pod_group_post_filter(
        self, state: PodGroupCycleState, root: PoppedPodGroupInfo, schedule: SchedulingFunction
    ) -> tuple[PodGroupPostFilterResult | None, Status | None]:
        """Find victims and nodes for a whole tree of groups, or evict nothing."""
        preemptor = PreemptionUnit(root.key, root.priority, tuple([info.pod for info in root.members()]))
        if reason := self.why_not_eligible(preemptor):
            return None, unschedulable(_not_eligible(group_preemption.PREFIX, reason))
        framework = self.__framework(preemptor.pods[0])
        limits, custom = Limits(framework, self), self.__custom_rule(preemptor)
        attempt = GroupPreemption(self.handle, framework, root, limits, self.__lower, self.__rules(), custom)
        result, status = attempt.run(state, schedule)
        if result is not None and (reason := self.__guard_refusal(root.tree.group.uid, result.victims)):
            return NOT_CACHED, unresolvable(_not_eligible(pod_preemption.PREFIX, reason))
        return result, status

    def __custom_rule(self, preemptor: PreemptionUnit) -> CustomRule | None:
        """None if ``victims`` is not overridden. The search may then use what it has cached by priority."""
        if type(self).victims is Preemption.victims:
            return None
        return CustomRule(self.victims, preemptor, self.handle.forest)

    def __framework(self, pod: Pod) -> PluginRunner:
        framework = self.handle.framework_for(pod.scheduler_name)
        assert framework is not None
        return framework

    # --- a real cluster -----------------------------------------------------------------------------------------------

    def _set_guard(self, guard: Guard) -> None:
        """Obey the stricter rules of a host whose evictions delete real pods."""
        self.__guard = guard

    def __rules(self) -> VictimRules | None:
        return None if self.__guard is None else VictimRules(self.__guard, self.handle)

    def __guard_refusal(self, uid: str, victims: Iterable[Pod]) -> str:
        if self.__guard is None or all(victim.deleting for victim in victims):
            return ""
        return self.__guard.refusal(uid)


def _not_eligible(prefix: str, reason: str) -> str:
    return f"{prefix}not eligible, as {reason}."
