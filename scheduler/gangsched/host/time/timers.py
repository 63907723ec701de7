"""Named timers, of which the earliest is found quickly."""

from __future__ import annotations

from collections.abc import Mapping
from heapq import heappop, heappush


class Timers:
    """``times`` has the time of each timer by its name. Change it only through the methods."""

    def __init__(self, times: Mapping[str, int] | None = None) -> None:
        self.times = dict(times or {})
        self._rebuild()

    def _rebuild(self) -> None:
        self._heap = sorted((time, name) for name, time in self.times.items())

    def set(self, name: str, time: int) -> None:
        if self.times.get(name) != time:
            self.times[name] = time
            heappush(self._heap, (time, name))
            if len(self._heap) > 2 * len(self.times):  # most entries are of cancelled timers
                self._rebuild()

    def cancel(self, name: str) -> None:
        self.times.pop(name, None)

    def next_due(self) -> int | None:
        while self._heap:
            time, name = self._heap[0]
            if self.times.get(name) == time:
                return time
            heappop(self._heap)
        return None

    def take_due(self, now: int) -> str | None:
        """Remove the earliest timer and return its name, or return None if none is due."""
        if (time := self.next_due()) is None or time > now:
            return None
        _, name = heappop(self._heap)
        del self.times[name]
        return name
