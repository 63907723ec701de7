"""Assumes pods in the snapshot, and then commits or reverts them."""

from __future__ import annotations

from collections.abc import Sequence

from attrs import define, field

from gangsched.engine.cluster.world import World
from gangsched.engine.model.results import PodOutcome
from gangsched.engine.model.trace import Tracer
from gangsched.engine.placing.pod_algorithm import PodAlgorithm
from gangsched.engine.placing.seam import ORACLE, Accelerator, Simulation
from gangsched_framework.cycle_state import CycleState, PlacementCycleState
from gangsched_framework.framework import Framework
from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.state.snapshot import Snapshot
from gangsched_framework.status import FitError, Status, unschedulable

START = 0
"""The mark before the first step of a cycle."""


@define(eq=False)
class Transaction:
    """The tentative work of one profile. Every cycle reuses it and leaves it empty.

    With ``prepare``, the cycle state of every pod holds PreFilter's results, because the caller goes on to use them.
    """

    framework: Framework
    snapshot: Snapshot
    algorithm: PodAlgorithm
    trace: Tracer
    accelerator: Accelerator = ORACLE
    prepare: bool = False
    _reserved: list[tuple[int, PodOutcome]] = field(factory=list, init=False)
    _state: CycleState = field(factory=CycleState, init=False)
    """The empty cycle state for the next pod. It is replaced once a plugin may have written to it."""

    def place(self, pods: Sequence[QueuedPodInfo], placement: PlacementCycleState | None = None) -> list[PodOutcome]:
        """Find a node for the first pod, assume the pod there and run Reserve.

        If the accelerator also knows the nodes of the next pods, they are assumed too. So the result is one failure,
        or one or more successes.
        """
        framework, snapshot, info, state = self.framework, self.snapshot, pods[0], self._state
        pod, state.placement = info.pod, placement
        reserves = framework.capabilities.for_spec[pod.spec].reserves
        singly = reserves or self.prepare or self.trace.on
        answer: str | list[int] | FitError | Status | None
        answer = self.accelerator.nodes_for(framework, state, pods[:1] if singly else pods)
        if isinstance(answer, list):
            if len(answer) > 1:
                return self._assume_all(pods[: len(answer)], answer)
            row = answer[0]
            answer = snapshot.table.names[row]
            if not singly:
                snapshot.assume(pod, answer, row)
                return [PodOutcome(info, answer)]
        self._state = CycleState()
        if answer is None:
            answer = self.algorithm.schedule(framework, state, pod)
        elif self.prepare:
            framework.prepare(state, pod, snapshot.all_nodes)
        if not isinstance(answer, str):
            return [self._without_node(info, state, answer)]
        snapshot.assume(pod, answer)
        outcome = PodOutcome(info, answer, None, None, False, state)
        if reserves and (status := self._reserve(outcome)) is not None:
            snapshot.rollback(snapshot.mark() - 1)
            return [PodOutcome(info, status=status, clear_nomination=True, state=state)]
        if self.trace.on:
            self.trace.add("pod", pod.key, f"-> {answer}")
        return [outcome]

    def _assume_all(self, infos: Sequence[QueuedPodInfo], rows: Sequence[int]) -> list[PodOutcome]:
        nodes = self.snapshot.assume_alike([info.pod for info in infos], rows)
        return list(map(PodOutcome, infos, nodes))

    def _without_node(self, info: QueuedPodInfo, state: CycleState, why: FitError | Status) -> PodOutcome:
        self.trace.add("pod", info.pod.key, why.message)
        if isinstance(why, FitError):
            return PodOutcome(info, "", unschedulable(why.message), why, False, state)
        return PodOutcome(info, status=why, clear_nomination=True, state=state)

    def _reserve(self, outcome: PodOutcome) -> Status | None:
        """Run Reserve for the pod that was just assumed."""
        status = self.framework.run_reserve(outcome.state, outcome.info.pod, outcome.node)
        if status is None:
            self._reserved.append((self.snapshot.mark(), outcome))
        return status

    def reapply(self, simulation: Simulation) -> Status | None:
        """Assume and reserve again what a simulation reverted. Returns the status of a Reserve plugin that refuses."""
        snapshot, steps, for_spec = self.snapshot, simulation.steps, self.framework.capabilities.for_spec
        if simulation.identical and steps and not for_spec[steps[0][0].spec].reserves:
            row_of = snapshot.table.row_of
            snapshot.assume_alike([pod for pod, _ in steps], [row_of[node] for _, node in steps])
            return None
        outcomes: dict[str, PodOutcome] = {}
        for pod, node in steps:
            snapshot.assume(pod, node)
            if for_spec[pod.spec].reserves:
                outcomes = outcomes or {each.info.pod.key: each for each in simulation.result.found()}
                if (status := self._reserve(outcomes[pod.key])) is not None:
                    return status
        return None

    def revert(self, mark: int) -> None:
        """Undo every step since ``mark``, last first."""
        self._unreserve(mark)
        self.snapshot.rollback(mark)

    def _unreserve(self, mark: int) -> None:
        while self._reserved and self._reserved[-1][0] > mark:
            _, outcome = self._reserved.pop()
            self.framework.run_unreserve(outcome.state, outcome.info.pod, outcome.node)

    def close(self, world: World) -> bool:
        """End the transaction and release the world. Returns True if the node table still counts the assumed pods.

        If events arrived during the cycle, the pods are reverted first, so that the events apply to the table as it
        was. ``Committer.bind`` then counts each pod again. It runs Reserve again in both cases.
        """
        if world.held is None or world.let_go():
            if self._reserved:
                self._unreserve(START)
            self.snapshot.commit()
            return True
        self.revert(START)
        world.release()
        return False
