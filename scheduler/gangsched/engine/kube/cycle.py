"""Lets a host run a cycle in two calls, ``decide`` and ``submit``, and deliver events in between."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Literal, Protocol

from attrs import define

from gangsched.engine.cluster.handle import EngineHandle
from gangsched.engine.cluster.world import World
from gangsched.engine.failed_core import name_cycle
from gangsched.engine.kube.group_cycle import Evaluated, GroupCycle, KnownFailure
from gangsched.engine.kube.pod_cycle import PodCycle
from gangsched.engine.model.report import CycleReport
from gangsched.engine.model.results import PodOutcome
from gangsched.engine.model.trace import Tracer, TraceStep
from gangsched.engine.placing.pod_algorithm import PodAlgorithm
from gangsched_framework.errors import GangschedError
from gangsched_framework.infos import PoppedEntity, PoppedPodGroupInfo, QueuedPodInfo

Stage = Literal["popped", "decided", "submitted", "broken off"]


class EntityCycle(Protocol):
    """A ``PodCycle`` or a ``GroupCycle``. Each one's ``submit`` takes what its own ``decide`` returned."""

    @property
    def entity(self) -> PoppedEntity: ...

    def decide(self) -> Any: ...

    def submit(self, outcome: Any, /) -> CycleReport: ...

    def rehearse(self) -> None: ...


CYCLES: Mapping[type, Callable[..., EntityCycle]] = {QueuedPodInfo: PodCycle, PoppedPodGroupInfo: GroupCycle}
"""The cycle class for each type of popped entity."""


@define(eq=False)
class Cycle:
    """An open cycle. Call ``decide`` and then ``submit``, once each; any other order raises GangschedError.

    You may deliver events before and between the calls. After an exception inside one, the core refuses all calls.
    """

    _cycle: EntityCycle
    _world: World
    _give_up: Callable[[BaseException], None]
    _stage: Stage = "popped"
    _outcome: object = None  # from ``decide``, for ``submit``

    @property
    def entity(self) -> PoppedEntity:
        """The pod or tree of groups that this cycle schedules."""
        return self._cycle.entity

    @property
    def open(self) -> bool:
        """True until ``submit``. No other cycle may begin while one is open."""
        return self._stage in ("popped", "decided")

    def __str__(self) -> str:
        return f"the cycle of {self._cycle.entity.key} is {self._stage}"

    def decide(self) -> bool:
        """Choose the nodes. Returns False if the cycle ends early; you must still call ``submit``."""
        outcome = self._outcome = self._run_stage("decide", "popped", "decided", self._cycle.decide)
        if isinstance(outcome, PodOutcome | Evaluated):
            # Freeze the node table until `submit`, which relies on the state that the algorithm saw. Changes that
            # arrive meanwhile are applied by `submit`.
            self._world.hold()
            return True
        return isinstance(outcome, KnownFailure)

    def submit(self) -> CycleReport:
        """End the cycle: preempt if needed, emit the decisions, and requeue the pods that got no node."""
        return self._run_stage("submit", "decided", "submitted", lambda: self._cycle.submit(self._outcome))

    def _run_stage[T](self, call: str, at: Stage, then: Stage, step: Callable[[], T]) -> T:
        if self._stage != at:
            raise GangschedError(
                f"{call}: {self}; call {call}() only when the cycle is {at}, because a cycle's steps run in a fixed "
                "order"
            )
        self._stage = "broken off"
        try:
            done = step()
        except BaseException as problem:
            name_cycle(problem, self.entity.key)
            self._give_up(problem)
            raise
        self._stage = then
        return done


def rehearse(
    cycle: EntityCycle, tracer: Tracer, handle: EngineHandle, algorithm: PodAlgorithm
) -> tuple[TraceStep, ...]:
    """Run the cycle up to its submit with tracing on, revert it, and return the trace."""
    was_tracing = tracer.on
    next_start = algorithm.next_start
    tracer.on = handle.rehearsal = True
    try:
        cycle.rehearse()
    finally:
        tracer.on = was_tracing
        handle.rehearsal = False
        algorithm.next_start = next_start
    return tracer.take()
