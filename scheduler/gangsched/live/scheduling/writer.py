"""Runs writes in background threads. Each kind of write has its own threads, so a failing kind delays no other."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable
from enum import Enum
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any, Protocol

from gangsched.live.client.api import ApiError, Client, Manifest
from gangsched.live.client.inbox import Inbox
from gangsched.live.client.pacing import RateLimit, backoff
from gangsched.notes import as_warning

_ATTEMPTS = 4
_EVENT_PAUSE = 1.0
"""Seconds that a thread rests after an event while bindings are queued.

An event costs us and the server as much as a binding. The rate limit would hold events back only if it were the
bottleneck. Some events must still get through, since they may say why the bindings are slow.
"""


class Lane(Enum):
    BINDING = "binding"
    CLAIM = "claim"
    EVICTION = "eviction"
    STATUS = "status"
    EVENT = "event"


_THREADS = {Lane.BINDING: 16, Lane.CLAIM: 4, Lane.EVICTION: 4, Lane.STATUS: 4, Lane.EVENT: 4}
"""The number of threads for each kind of write.

Each thread needs a connection, whose handshake costs both sides as much as several writes.
"""


class Stopped(Exception):
    """The Lease is lost or the scheduler is ending, so nothing more may be sent."""


class Withdrawn(ApiError):
    """The request was not sent, because the cluster has changed since the decision."""


class Request(Protocol):
    """Sends a request, and retries it after a transient failure. Raises ApiError or Stopped.

    A request without an answer may have taken effect, so every write must be safe to repeat. ``objection`` is asked
    just before each attempt, and may give a reason to withdraw it.
    """

    def __call__(
        self,
        method: str,
        path: str,
        body: Manifest | None = None,
        *,
        attempts: int = _ATTEMPTS,
        objection: Callable[[], str | None] | None = None,
        **params: Any,
    ) -> Manifest: ...


Write = Callable[[Request], None]
Done = Callable[[ApiError | None], None]
"""Is called in the main thread, with None after a success."""


class Writer:
    """Sends all writes except those of the Lease. In a dry run, each write succeeds without being sent.

    While ``paused`` is true, only conditions and events are sent.
    """

    def __init__(
        self,
        client: Client,
        inbox: Inbox,
        may_write: Callable[[], bool],
        limit: RateLimit,
        paused: Callable[[], object],
        dry_run: bool = False,
    ) -> None:
        self._client, self._inbox, self._may_write, self._limit = client, inbox, may_write, limit
        self.paused, self.dry_run = paused, dry_run
        self._queues: dict[Lane, SimpleQueue[tuple[Write, Done] | None]] = {lane: SimpleQueue() for lane in Lane}
        self._stop = threading.Event()
        self._threads: list[tuple[Lane, threading.Thread]] = []
        self.unanswered: Counter[Lane] = Counter()

    def start(self) -> None:
        lanes = Counter(_THREADS).elements()
        self._threads = [(lane, self._inbox.spawn(partial(self._work, lane))) for lane in lanes]

    def submit(self, lane: Lane, write: Write, done: Done) -> None:
        self.unanswered[lane] += 1
        self._queues[lane].put((write, done))

    @property
    def stopped(self) -> bool:
        return self._stop.is_set() or not self._may_write()

    def close(self) -> None:
        """Drop what is queued, and wait for the requests that are under way."""
        self._stop.set()
        for lane, _ in self._threads:
            self._queues[lane].put(None)
        for lane, thread in self._threads:
            if lane is not Lane.EVENT:  # a late event cannot disturb the next leader
                thread.join()

    def send_next(self, lane: Lane, wait: bool = False) -> bool:
        """Run one write in the calling thread; False if there is none, or writing has stopped."""
        failure = None
        try:
            item = self._queues[lane].get(wait)
        except Empty:
            item = None
        if item is None:
            return False
        write, done = item
        try:
            if not self.dry_run:
                write(partial(self._request, lane))
        except ApiError as error:
            failure = error
        except Stopped:
            return False
        self._inbox.post(self._answer, lane, done, failure)
        return True

    def _request(
        self,
        lane: Lane,
        method: str,
        path: str,
        body: Manifest | None = None,
        *,
        attempts: int = _ATTEMPTS,
        objection: Callable[[], str | None] | None = None,
        **params: Any,
    ) -> Manifest:
        urgent, failures = lane not in (Lane.STATUS, Lane.EVENT), 0

        def check() -> None:
            while urgent and self.paused() and not self.stopped:
                self._stop.wait(0.1)
            if self.stopped:
                self._stop.set()
                raise Stopped
            if objection is not None and (reason := objection()):
                raise Withdrawn(reason)

        while True:
            self._limit.wait(urgent, self._stop)
            check()  # check before the login too, so that a withdrawn request does not wait for one
            try:
                return self._client.request(method, path, body, check=check, **params)
            except Withdrawn:
                raise
            except ApiError as error:
                error.args = (str(error).removeprefix(f"{self._client.name}: "),)
                failures += 1
                if not error.transient or failures >= attempts:
                    raise
                self._client.tell(as_warning(f"{lane.value} request is retried: {method} {path}: {error}"))
                self._stop.wait(error.retry_after + backoff(failures))

    def _work(self, lane: Lane) -> None:
        while self.send_next(lane, wait=True):
            if lane is Lane.EVENT and not self._queues[Lane.BINDING].empty():
                self._stop.wait(_EVENT_PAUSE)

    def _answer(self, lane: Lane, done: Done, failure: ApiError | None) -> None:
        self.unanswered[lane] -= 1
        done(failure)
