"""Turns results into changes of the world and decisions for the host. It needs no scheduling queue."""

from __future__ import annotations

from attrs import define, frozen

from gangsched.engine.cluster.world import World
from gangsched.engine.model.conditions import group_condition, pod_condition
from gangsched.engine.model.decisions import (
    Bind,
    Evict,
    Nominate,
    RecordEvent,
    SetCondition,
    SetGroupCondition,
    event_note,
)
from gangsched.engine.model.outbox import Outbox
from gangsched.engine.model.results import NOMINATION_CLEARED, Failure
from gangsched_framework.claims.writes import ClaimWrite
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.framework import Framework
from gangsched_framework.handle import Clock
from gangsched_framework.objects import Condition, EntityKey, Group, Pod, PodStatus
from gangsched_framework.status import FitError, Status, error, unschedulable


@frozen
class Preemptor:
    """The pod or root group for which victims are evicted."""

    key: EntityKey
    uid: str
    scheduler_name: str


@define(eq=False)
class Committer:
    """Binds pods, writes conditions and evicts victims."""

    world: World
    clock: Clock
    outbox: Outbox
    _written: tuple[PodStatus, Status, int, Condition | None] | None = None
    """The last pod status, failure and time that ``write_pod`` saw, and the condition they gave."""

    # --- pods -------------------------------------------------------------------------------------------------------

    def bind(
        self, framework: Framework, pod: Pod, node: str, state: CycleState | None = None, counted: bool = False
    ) -> Bind | Failure:
        """Assume the pod in the world, run Reserve, Permit, PreBind and Bind, and emit the decision.

        Upstream: ``prepareForBindingCycle`` and ``runBindingCycle``, up to the API call.

        A rejection fails this pod alone. ``counted`` is True if the node table counts the pod already.
        """
        world = self.world
        if not world.assume(pod, node, counted):  # someone else assigned it meanwhile
            status = error(f"pod {pod.uid}({pod.key}) is in the cache, so can't be assumed")
            return Failure(status, NOMINATION_CLEARED)
        if world.nominator.node_of:
            world.nominator.delete(pod)
        claims: tuple[ClaimWrite, ...] = ()
        if not framework.capabilities.for_spec[pod.spec].binds_plainly:
            failure = self._ask_binding_plugins(framework, state or CycleState(), pod, node)
            if failure is not None:
                return failure
            claims = world.store.assumed(pod.uid)
            # The pod was deleted during its cycle, so no later event would free its claims.
            if not world.is_assumed(pod):
                world.store.forget(pod.uid)
                claims = ()
        bind = Bind(pod.key, pod.uid, node, claims)
        self.outbox.emit(bind)
        return bind

    def _ask_binding_plugins(self, framework: Framework, state: CycleState, pod: Pod, node: str) -> Failure | None:
        """Run Reserve, Permit, PreBind and Bind. If one fails, forget the assumed pod and return the failure."""
        state.placement = None  # plugins must not see the group's cycle state during binding
        status = framework.run_reserve(state, pod, node)
        if status is None:
            status = framework.run_permit(state, pod, node) or framework.run_bind(state, pod, node)
            if status is None:
                return None
            framework.run_unreserve(state, pod, node)
        self.world.forget(pod)
        if not status.rejected:
            return Failure(status, NOMINATION_CLEARED)
        fit_error = FitError(1, {node: status}, unschedulable_plugins=frozenset({status.plugin}))
        return Failure(unschedulable(fit_error.message), NOMINATION_CLEARED, fit_error)

    def write_pod(self, pod: Pod, failure: Failure) -> None:
        """Write PodScheduled=False and the nomination, unless the pod shows both already.

        The pods of a failed gang share one condition object, which lets the host share their new status too.
        """
        old = pod.status
        status = failure.status
        now = self.clock.time
        last = self._written
        if last is None or last[0] is not old or last[2] != now or not _same_text(last[1], status):
            last = self._written = (old, status, now, pod_condition(pod, status, now))
        condition = last[3]
        nominated = failure.nominate if failure.nominate != old.nominated_node_name else None
        if condition is not None or nominated is not None:
            self.outbox.emit(SetCondition(pod.key, condition, nominated))

    # --- groups -----------------------------------------------------------------------------------------------------

    def write_group(self, group: Group, status: Status) -> None:
        """Write the condition if it changed and the group still exists. Upstream: ``updatePodGroupCondition``."""
        if self.world.forest.group(group.key) is None:
            return
        condition = group_condition(group, status, self.clock.time)
        if condition is not None:
            self.outbox.emit(SetGroupCondition(group.key, condition))

    # --- preemption -------------------------------------------------------------------------------------------------

    def evict(self, victims: tuple[Pod, ...], by: Preemptor, node: str) -> None:
        """Emit a DisruptionTarget condition, an eviction and an event for each victim that is not terminating already.

        As in v1.37.2, only the pods get the condition, even when a whole group is evicted.
        """
        for victim in victims:
            current = self.world.pods.get(victim.key)
            if current is None or current.deleting:
                continue
            message = f"{by.scheduler_name}: preempting to accommodate a higher priority {by.key.kind}"
            condition = Condition("DisruptionTarget", "True", "PreemptionByScheduler", message, self.clock.time)
            self.outbox.emit(SetCondition(current.key, condition))
            self.outbox.emit(Evict(current.key, current.uid, by.key, by.uid, node))
            note = f"Preempted by {by.key.kind} {by.uid} on node {node}"
            self.outbox.emit(RecordEvent("Normal", "Preempted", current.key, event_note(note)))

    def clear_nominations(self, pods: tuple[Pod, ...]) -> None:
        """Clear the nominations of the lower-priority pods that were waiting for the preemptor's node."""
        for pod in pods:
            current: Pod | None = self.world.pods.get(pod.key)
            if current is not None and current.status.nominated_node_name:
                self.world.nominator.delete(current)
                self.outbox.emit(Nominate(current.key, ""))


def _same_text(one: Status, other: Status) -> bool:
    return one is other or (one.code is other.code and one.message == other.message)
