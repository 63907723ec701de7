"""Chooses the clock that measures CPU time in a benchmark."""

from __future__ import annotations

import time
from collections.abc import Callable

_COARSE_STEP = 0.0005  # seconds; the CPU clock of Windows advances every 15.6 ms


def is_coarse(clock: Callable[[], float]) -> bool:
    """Return whether ``clock`` advances in steps that are too long to time a plugin's call.

    The steps are measured, because ``time.get_clock_info`` gives a resolution of 100 ns on Windows. One long step may
    be a garbage collection, so three must agree.
    """
    return all(_next_step(clock) >= _COARSE_STEP for _ in range(3))


def _next_step(clock: Callable[[], float]) -> float:
    start = clock()
    while (now := clock()) == start:
        pass
    return now - start


USES_WALL_TIME = is_coarse(time.process_time)
CLOCK_NAME = "perf_counter" if USES_WALL_TIME else "process_time"
cpu_time: Callable[[], float] = getattr(time, CLOCK_NAME)


def with_clock_note(table: str) -> str:
    """Return a table of CPU times, with a line below it if they are really wall times."""
    note = "This system's CPU clock is too coarse, so the CPU times are wall times from perf_counter."
    return f"{table}\n{note}" if USES_WALL_TIME else table
