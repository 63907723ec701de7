"""Engine time in a real cluster."""

from __future__ import annotations

import time
from datetime import UTC, datetime, timedelta


def timestamp(moment: datetime | None = None) -> str:
    """RFC 3339 with microseconds, which the API takes as Time and as MicroTime. The default is now."""
    return (moment or datetime.now(UTC)).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


class Clock:
    """Nanoseconds since it was created. They never decrease, whatever happens to the wall clock."""

    def __init__(self) -> None:
        self._start, self._zero = datetime.now(UTC), time.monotonic_ns()

    def now(self) -> int:
        return time.monotonic_ns() - self._zero

    def timestamp(self, engine_time: int) -> str:
        return timestamp(self._start + timedelta(microseconds=engine_time // 1000))
