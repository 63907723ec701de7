"""Notices that a QueueSort plugin reads the clock, so that the queue asks for its keys again as time passes.

Only an engine with a user's queue order gets a ``WatchedClock``. The others pay nothing.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

_Subject = TypeVar("_Subject")
_Key = TypeVar("_Key")


class WatchedClock:
    """Engine time that counts how often it is read, and calls ``on_change`` when it moves."""

    def __init__(self) -> None:
        self._time = 0
        self.reads = 0
        self.on_change: list[Callable[[], None]] = []

    @property
    def time(self) -> int:
        self.reads += 1
        return self._time

    @time.setter
    def time(self, time: int) -> None:
        if time != self._time:
            self._time = time
            for notify in self.on_change:
                notify()


class KeyWatch:
    """``timed`` turns True when a watched key reads the clock. From then on, each new time calls ``on_expiry``."""

    def __init__(self, clock: WatchedClock) -> None:
        self.timed = False
        self.on_expiry: list[Callable[[], None]] = []
        self._clock = clock

    def watched(self, key_of: Callable[[_Subject], _Key]) -> Callable[[_Subject], _Key]:
        clock = self._clock

        def ask(subject: _Subject) -> _Key:
            reads = clock.reads
            key = key_of(subject)
            if clock.reads != reads and not self.timed:
                self.timed = True
                clock.on_change.append(self._expire)
            return key

        return ask

    def _expire(self) -> None:
        for notify in self.on_expiry:
            notify()
