"""Binds or requeues the pods whose wait at Permit has ended. Upstream: ``bindingCycle`` from ``WaitOnPermit`` on."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from itertools import groupby

from attrs import define, frozen

from gangsched.engine.cluster.waiting_pods import REMOVED, WaitingPod, WaitingPods
from gangsched.engine.kube.context import CycleContext
from gangsched.engine.kube.retries import Retries
from gangsched.engine.model.decisions import Decision
from gangsched.engine.model.report import CycleReport, PodVerdict
from gangsched.engine.model.results import PodOutcome
from gangsched.engine.model.stage_log import StageLog
from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.job_rules import has_minimum
from gangsched_framework.objects import EntityKey, Group, Pod
from gangsched_framework.saved_state import State
from gangsched_framework.status import SUCCESS, Status
from gangsched_queue.checkpoint import export_pod, restore_pod


@frozen(eq=False)
class EndedWaits:
    """Records what happened to some pods of one job after their wait at Permit: each was bound or requeued.

    ``entity`` is the key of the pods' root group, or of the pod itself if it has no group. The engine keeps the record
    until it can return the contents to its caller in a ``CycleReport``.
    """

    entity: EntityKey
    attempt: int
    time: int
    pods: dict[str, PodVerdict]
    decisions: tuple[Decision, ...]


class Permits:
    """Carries out the requests that plugins make through their handle to allow, reject or activate pods.

    A plugin makes such a request in the middle of a scheduling cycle, when neither the queue nor the node table may
    change. So the request is only recorded then, and the engine calls this class between cycles to carry it out.
    """

    def __init__(self, context: CycleContext, waiting: WaitingPods, retries: Retries) -> None:
        self._context, self._waiting, self.retries = context, waiting, retries
        self._to_activate: list[Pod] = []
        self._unreported: deque[tuple[QueuedPodInfo, EndedWaits]] = deque()

    @property
    def has_work(self) -> bool:
        """Return whether the engine still has to act on a plugin's request to allow, reject or activate a pod.

        The result is also True if a pod's wait at Permit has ended, but no ``CycleReport`` has reported that yet.
        """
        return bool(self._waiting.decided or self._to_activate or self._unreported)

    # --- activation ---------------------------------------------------------------------------------------------------

    def activate(self, pods: Iterable[Pod]) -> None:
        """Record that a plugin wants these pods moved to activeQ. ``activate_noted`` moves them after the cycle.

        As in kube-scheduler, a pod that is being scheduled right now is not moved. If that pod's attempt fails, the pod
        goes to backoffQ instead of the pool of unschedulable pods.
        """
        queue = self._context.queue
        for pod in pods:
            if pod.uid in queue.in_flight:
                queue.activate((pod,))
            else:
                self._to_activate.append(pod)

    def activate_noted(self) -> None:
        """Move to activeQ the pods that plugins have asked to activate since the last call."""
        if self._to_activate:
            pods, self._to_activate = self._to_activate, []
            self.retries.changed()
            self._context.queue.activate(pods)

    # --- verdicts -----------------------------------------------------------------------------------------------------

    def peek(self) -> EntityKey | None:
        """Return the key of the pod or root pod group that will be reported next, or None if there is none.

        When a wait at Permit ends, the engine reports the result in a ``CycleReport``. Each report covers one ungrouped
        pod or one root group.
        """
        if self._unreported:
            return self._unreported[0][1].entity
        first = next(iter(self._waiting.decided.values()), None)
        return None if first is None else self._entity_of(first)

    def next_cycle(self, number: int) -> PermitCycle:
        """Return a scheduling cycle that finishes the next pod or pod group whose wait at Permit has ended.

        Running the cycle produces a report of the pods that were bound or rejected. ``number`` is the cycle's position
        in the engine's sequence of scheduling cycles.
        """
        first = self._unreported[0][0] if self._unreported else next(iter(self._waiting.decided.values())).outcome.info
        return PermitCycle(self, first, number, self._context.log)

    def take_next(self) -> EndedWaits:
        """Finish the next pod or pod group whose wait at Permit has ended, and return what happened to its pods.

        Allowed pods are bound, and rejected pods are requeued. The wait that ended earliest is finished first.

        If ``release_rejected`` has already requeued some pods, the call does no new work, and reports those pods.
        """
        if self._unreported:
            return self._unreported.popleft()[1]
        return self._end_waits(next(self._batches(self._waiting.decided.values())))

    def release_rejected(self, now: int) -> None:
        """Apply the Permit timeouts that have expired by ``now``, and requeue all rejected pods at once.

        This cannot wait for the next scheduling cycle, because the clock may advance before that cycle runs. By then
        the rejected pods must have released their nodes and begun their backoff.
        """
        self._waiting.time_out(now)
        # Unreserve may reject more pods.
        while rejected := [each for each in self._waiting.decided.values() if not _is_allowed(each)]:
            for batch in self._batches(rejected):
                self._unreported.append((batch[0].outcome.info, self._end_waits(batch)))

    def _batches(self, decided: Iterable[WaitingPod]) -> Iterator[list[WaitingPod]]:
        """Split ``decided`` into lists of consecutive pods that have the same root pod group.

        The pods are batched in this way because one ``CycleReport`` covers only one root group or one ungrouped pod.
        """
        return (list(batch) for _, batch in groupby(decided, self._entity_of))

    def _entity_of(self, waiting: WaitingPod) -> EntityKey:
        leaf = waiting.pod.group_key
        return waiting.pod.entity_key if leaf is None else self._context.world.forest.root(leaf) or leaf

    def _end_waits(self, decided: list[WaitingPod]) -> EndedWaits:
        context, entity = self._context, self._entity_of(decided[0])
        attempt = decided[0].outcome.info.attempts
        self.retries.changed()
        earlier = context.outbox.waiting()  # an open cycle keeps its own decisions
        pods = {each.pod.key: self._end_wait(each) for each in decided}
        if decided[0].pod.group_key is not None:
            self._write_groups(entity)
        return EndedWaits(entity, attempt, context.committer.clock.time, pods, context.outbox.take_after(earlier))

    def _end_wait(self, waiting: WaitingPod) -> PodVerdict:
        context, pod = self._context, waiting.pod
        self._waiting.remove(waiting)
        verdict: Status = waiting.verdict if waiting.verdict and context.world.is_assumed(pod) else REMOVED
        return context.submitter.end_wait(context.frameworks[pod.scheduler_name], waiting.outcome, verdict)

    def _write_groups(self, root: EntityKey) -> None:
        """Mark as scheduled each pod group at or below ``root`` that has reached its minimum number of members.

        Nothing is marked while any pod below ``root`` still waits at Permit.
        """
        forest = self._context.world.forest
        if self._waiting.any_in(forest.leaves_below(root)):
            return

        def children(parent: Group) -> Iterator[Group]:
            return filter(None, map(forest.group, forest.children(parent.key)))

        groups = list(filter(None, [forest.group(root)]))
        for group in groups:
            if has_minimum(group, children, lambda leaf: forest.scheduled_count(leaf.key)):
                self._context.committer.write_group(group, SUCCESS)
                groups += children(group)

    # --- fork and checkpoint ------------------------------------------------------------------------------------------

    def export_state(self) -> State:
        waiting = self._waiting
        return {
            "waiting": [_exported(each) for each in waiting],
            "verdicts": {uid: each.verdict for uid, each in waiting.decided.items()},
            "unreported": [(export_pod(first), ended) for first, ended in self._unreported],
            "to_activate": self._to_activate.copy(),
            "refusal": waiting.refusal,
        }

    def restore_state(self, state: State) -> None:
        waiting = self._waiting
        for record, node, cycle_state, since, timeouts in state["waiting"]:
            outcome = PodOutcome(restore_pod(record), node)
            outcome.state.restore_state(cycle_state)
            waiting.add(outcome, since, timeouts)
        for uid, verdict in state["verdicts"].items():
            waiting.decide(waiting.by_uid[uid], SUCCESS if verdict.ok else verdict)
        self._unreported.extend((restore_pod(first), ended) for first, ended in state["unreported"])
        self._to_activate = state["to_activate"]
        waiting.refusal = state["refusal"]


def _is_allowed(waiting: WaitingPod) -> bool:
    return waiting.verdict is SUCCESS


def _exported(waiting: WaitingPod) -> tuple[object, ...]:
    outcome = waiting.outcome
    return export_pod(outcome.info), outcome.node, outcome.state.export_state(), waiting.since, dict(waiting.timeouts)


@define(eq=False)
class PermitCycle:
    """Presents the end of some pods' wait at Permit as if it were a scheduling cycle.

    The engine's caller thus learns whether the pods were bound from an ordinary ``CycleReport``. This holds whether it
    runs whole cycles with ``Engine.step``, or runs them in stages with ``Engine.pop``.

    ``entity`` is the queue entry of the first of those pods.
    """

    _permits: Permits
    entity: QueuedPodInfo
    _number: int
    _log: StageLog

    def decide(self) -> None:
        """Do nothing, because pods that have waited at Permit were already given nodes in an earlier cycle."""

    def submit(self, _outcome: None) -> CycleReport:
        ended = self._permits.take_next()
        if self._log.on:
            self._log.result("wait_ended", self._number, ended.entity, ended.pods, ended.decisions, time=ended.time)
        return CycleReport(
            self._number,
            ended.time,
            ended.entity,
            ended.attempt,
            pods=ended.pods,
            decisions=ended.decisions,
            ends_waits=True,
        )

    def rehearse(self) -> None:
        """Do nothing, because a dry run applies only to queued pods and groups, not to pods that waited at Permit."""
