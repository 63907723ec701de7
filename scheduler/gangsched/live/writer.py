"""Runs writes in background threads, the urgent ones first."""

from __future__ import annotations

import threading
from collections.abc import Callable
from enum import IntEnum
from itertools import count
from queue import Empty, PriorityQueue

from gangsched.live.client import ApiError, Client, Manifest
from gangsched.live.inbox import Inbox

_THREADS = 8
_SERVER_ERRORS = 4
"""After that many answers of 500 a write fails: a broken admission webhook must not occupy a thread for ever."""


class Urgency(IntEnum):
    BINDING = 0
    STATUS = 1
    EVENT = 2


class Stopped(Exception):
    """The Lease is lost or the scheduler is ending, so nothing more may be sent."""


Write = Callable[["Writer"], None]
Done = Callable[[str | None], None]
"""Is called in the main thread with None, or with the reason of the failure."""


class Writer:
    """Every write but the Lease's goes through ``submit``. In a dry run it succeeds without being sent."""

    def __init__(self, client: Client, inbox: Inbox, may_write: Callable[[], bool], dry_run: bool = False) -> None:
        self._client, self._inbox, self._may_write, self.dry_run = client, inbox, may_write, dry_run
        self._queue: PriorityQueue[tuple[Urgency, int, Write, Done]] = PriorityQueue()
        self._order = count()
        self._stop = threading.Event()
        self._threads: list[threading.Thread] = []
        self.unanswered = 0

    def start(self) -> None:
        self._threads = [self._inbox.spawn(self._work) for _ in range(_THREADS)]

    def submit(self, urgency: Urgency, write: Write, done: Done) -> None:
        self.unanswered += 1
        self._queue.put((urgency, next(self._order), write, done))

    def request(self, method: str, path: str, body: Manifest | None = None) -> Manifest:
        """Repeat a request until the server gives a definite answer. Raises ApiError or Stopped.

        A request without an answer may have taken effect, so every write must be safe to repeat.
        """
        pause, server_errors = 0.1, 0
        while self._may_write() and not self._stop.is_set():
            try:
                return self._client.request(method, path, body)
            except ApiError as error:
                server_errors += error.code == 500
                if not error.transient or server_errors == _SERVER_ERRORS:
                    raise
                self._stop.wait(max(pause, error.retry_after))
                pause = min(2 * pause, 5)
        self._stop.set()
        raise Stopped

    @property
    def stopped(self) -> bool:
        return self._stop.is_set() or not self._may_write()

    def close(self) -> None:
        """Drop what is queued, and wait for the requests that are under way."""
        self._stop.set()
        for thread in self._threads:
            thread.join()

    def send_next(self, timeout: float) -> bool:
        """Run one write in the calling thread; False if there is none."""
        try:
            _, _, write, done = self._queue.get(timeout=timeout)
        except Empty:
            return False
        try:
            if not self.dry_run:
                write(self)
        except ApiError as error:
            self._inbox.post(self._answer, done, str(error).removeprefix(f"{self._client.name}: "))
        except Stopped:
            return False
        else:
            self._inbox.post(self._answer, done, None)
        return True

    def _work(self) -> None:
        while not self._stop.is_set():
            self.send_next(0.2)

    def _answer(self, done: Done, failure: str | None) -> None:
        self.unanswered -= 1
        done(failure)
