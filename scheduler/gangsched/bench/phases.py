"""A trial of a user's own workload: phases that run on an ``Engine``, some of them timed."""

from __future__ import annotations

import math
import time
from collections.abc import Iterable, Sequence
from itertools import takewhile
from typing import Literal

from attrs import frozen

from gangsched.api import Engine
from gangsched.bench.outcome import Outcome, Stopwatch
from gangsched.engine.model.report import CycleReport
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import ClusterObject


@frozen
class Phase:
    """Delete and add objects, move the virtual clock by ``sleep`` seconds, then schedule.

    ``until``: ``attempted`` tries each ready pod; ``settled`` also waits out backoffs, until nothing changes any more.
    ``required``: the keys of the pods that must have a node afterwards.
    """

    add: Sequence[ClusterObject] = ()
    delete: Sequence[ClusterObject] = ()
    sleep: int = 0
    until: Literal["attempted", "settled"] | None = None
    required: Sequence[str] = ()
    timed: bool = False


class _TimeIsUp(Exception):
    """Ends ``Engine.run`` between two cycles."""


class PhasedTrial:
    """Runs the leading untimed phases when it is built, and the rest in ``run``.

    Figures are per pod of ``measured`` that a timed phase attempted.
    """

    def __init__(self, engine: Engine, phases: Sequence[Phase], measured: frozenset[str]) -> None:
        self.engine = engine
        self._measured = measured
        setup = list(takewhile(lambda phase: not phase.timed, phases))
        self._phases = phases[len(setup) :]
        for phase in setup:
            self._play(phase)
            self._check(phase)
        engine.core.snapshot.refresh()  # build the node table before the clock starts

    def run(self, limit: float | None = None) -> Outcome:
        """Raises GangschedError when a required pod stays pending, or no measured pod is attempted."""
        watch, complete, timed = Stopwatch(), True, False
        attempted: set[str] = set()
        end = time.perf_counter() + (math.inf if limit is None else limit)

        def count(report: CycleReport) -> None:
            if timed:
                attempted.update(self._measured.intersection(report.pods))
            if attempted and time.perf_counter() > end:
                raise _TimeIsUp

        self.engine.on_report.append(count)
        for phase in self._phases:
            timed = phase.timed
            with (watch if timed else Stopwatch()).running():
                try:
                    self._play(phase)
                except _TimeIsUp:
                    complete = False
                    break
            self._check(phase)
        self.engine.on_report.remove(count)
        if not attempted:
            raise GangschedError("nothing to measure: no pod was attempted while the clock ran")
        pods = len(attempted)
        finished = pods if complete else max(1, pods - self._nominated(attempted))
        progress = 1.0 if complete else finished / len(self._measured)
        return Outcome(pods, watch.wall / finished, watch.cpu / finished, complete, self.engine.bindings, progress)

    def _nominated(self, keys: Iterable[str]) -> int:
        """How many of these pods have preempted others, and still need the cycle that binds them."""
        pods = map(self.engine.core.pod, keys)
        return sum(pod is not None and not pod.node_name and bool(pod.status.nominated_node_name) for pod in pods)

    def _play(self, phase: Phase) -> None:
        for obj in phase.delete:
            self.engine.delete(obj)
        self.engine.apply(*phase.add)
        if phase.sleep:
            self.engine.advance(phase.sleep)
        if phase.until == "settled":
            self.engine.run()
        elif phase.until == "attempted":
            self.engine.run_ready()

    def _check(self, phase: Phase) -> None:
        pods = map(self.engine.core.pod, phase.required)
        pending = [pod for pod in pods if pod is not None and not pod.node_name]
        if pending:
            raise GangschedError(
                f"{len(pending)} of {len(phase.required)} pods cannot be scheduled, such as {pending[0].key}; "
                "check their requests and groups, or set skipWaitToCompletion"
            )
