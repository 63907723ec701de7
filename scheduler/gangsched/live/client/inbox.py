"""The engine is single-threaded. Threads that talk to the server post calls here, and the main thread runs them."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from queue import Empty, Queue


class Inbox:
    def __init__(self) -> None:
        self._calls: Queue[Callable[[], object]] = Queue()

    def post(self, call: Callable[..., object], *args: object) -> None:
        self._calls.put(partial(call, *args))

    def run(self, timeout: float) -> None:
        """Run the calls that are waiting. If there are none, wait that many seconds for one."""
        with suppress(Empty):
            for _ in range(max(1, self._calls.qsize())):
                self._calls.get(timeout=timeout)()

    def spawn(self, work: Callable[[], None]) -> threading.Thread:
        """Start a thread.

        ``run`` re-raises its exception in the main thread, so that a dead watch cannot go unnoticed.
        """

        def guarded() -> None:
            try:
                work()
            except Exception as problem:
                self.post(_raise, problem)

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread


def _raise(problem: Exception) -> None:
    raise problem
