"""Times each cycle of an engine, which then runs every retry, as it does for any callback in ``on_report``."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from gangsched.api import Engine
from gangsched.engine.model.report import CycleReport
from gangsched.host.time.allowed_skips import ReadOnlyHook
from gangsched_framework.objects import EntityKey

OnCycle = Callable[[CycleReport, float], None]
"""Receives a cycle's report, and the wall seconds of that cycle with its decisions."""


@contextmanager
def timed_cycles(engine: Engine, on_cycle: OnCycle) -> Iterator[None]:
    """Call ``on_cycle`` after each cycle that ``engine`` runs within the block. Those of its forks do not count."""
    clock = _CycleClock(engine, on_cycle)
    clock.attach_to_core()
    engine.on_report.append(clock)
    try:
        yield
    finally:
        engine.on_report.remove(clock)
        clock.detach_from_core()


class _CycleClock(ReadOnlyHook):
    """Starts when the core begins a step, and stops at the report.

    The engine has no hook before a cycle, because every engine would pay for it. So the clock wraps ``step`` on this
    one core. The hook is read-only, so the engine keeps the fast paths that a user's callback would end.
    """

    def __init__(self, engine: Engine, on_cycle: OnCycle) -> None:
        self._engine = engine
        self._on_cycle = on_cycle
        self._core = engine.core
        self._started = time.perf_counter()

    def attach_to_core(self) -> None:
        self._core = self._engine.core
        plain_step = self._core.step

        def timed_step(root: EntityKey | None = None) -> CycleReport | None:
            self._started = time.perf_counter()
            return plain_step(root)

        vars(self._core)["step"] = timed_step

    def detach_from_core(self) -> None:
        vars(self._core).pop("step", None)  # a core that has failed has lost its attributes

    def __call__(self, report: CycleReport) -> None:
        seconds = time.perf_counter() - self._started
        # `reconfigure` makes a new core. Its first cycle has counted from the last step of the old one.
        if self._engine.core is not self._core:
            self.detach_from_core()
            self.attach_to_core()
        self._on_cycle(report, seconds)
