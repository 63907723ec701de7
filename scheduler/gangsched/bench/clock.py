"""Chooses the clocks that measure CPU time in a benchmark: one for whole rounds, and one for a plugin's calls."""

from __future__ import annotations

import sys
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


# The probe must not decide for rounds. Under `ulimit -t`, Linux advances the clock only about every 4 ms, which is too
# coarse for a call. But a round's wall time on such a shared machine can be several times its CPU time.
ROUND_CLOCK = "perf_counter" if sys.platform == "win32" else "process_time"
CALL_CLOCK = "perf_counter" if is_coarse(time.process_time) else "process_time"
round_time: Callable[[], float] = getattr(time, ROUND_CLOCK)
call_time: Callable[[], float] = getattr(time, CALL_CLOCK)


def with_clock_note(table: str, clock: str) -> str:
    """Return a table of CPU times, with a line below it if they are really wall times."""
    note = "This system's CPU clock is too coarse, so the CPU times are wall times from perf_counter."
    return f"{table}\n{note}" if clock == "perf_counter" else table
