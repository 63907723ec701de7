"""Engine time in a real cluster."""

from __future__ import annotations

import time
from bisect import insort
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from operator import itemgetter


def timestamp(moment: datetime | None = None) -> str:
    """RFC 3339 with microseconds, which the API takes as Time and as MicroTime. The default is now."""
    return (moment or datetime.now(UTC)).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


class Clock:
    """Counts the nanoseconds since its creation. The count never decreases, whatever happens to the wall clock."""

    def __init__(self) -> None:
        self._start, self._zero = datetime.now(UTC), time.monotonic_ns()

    def now(self) -> int:
        return time.monotonic_ns() - self._zero

    def timestamp(self, engine_time: int) -> str:
        return timestamp(self._start + timedelta(microseconds=engine_time // 1000))


class Timers:
    """Calls that the main thread runs when they are due."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._calls: list[tuple[float, Callable[[], None]]] = []

    def after(self, seconds: float, call: Callable[[], None]) -> None:
        insort(self._calls, (self._clock.now() + seconds * 10**9, call), key=itemgetter(0))

    def run(self) -> None:
        now = self._clock.now()
        while self._calls and self._calls[0][0] <= now:
            self._calls.pop(0)[1]()
