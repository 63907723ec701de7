"""The ProvisioningRequests of the class best-effort-atomic-scale-up. Kueue makes them, and the autoscaler answers."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from attrs import astuple, define

from gangsched_framework.durations import SECOND
from gangsched_framework.objects import Pod
from gangsched_framework.saved_state import State

BOOKING = 600 * SECOND
_FIRST_BACKOFF, _LONGEST_BACKOFF = 60 * SECOND, 600 * SECOND


@define(eq=False)
class Request:
    """A request for room for all of ``pods``, or for none."""

    pods: tuple[Pod, ...]
    retry_at: int = 0
    backoff: int = 0
    """0 until it has failed."""
    is_hopeless: bool = False
    """True if it has failed, and nothing has changed since. Its retries are then left out."""
    provisioned_at: int | None = None

    def fail(self, now: int) -> None:
        self.backoff = min(2 * self.backoff or _FIRST_BACKOFF, _LONGEST_BACKOFF)
        self.retry_at, self.is_hopeless = now + self.backoff, True

    def skip_retries_before(self, now: int) -> None:
        """Move ``retry_at`` past the retries that were left out."""
        while 0 < self.backoff < _LONGEST_BACKOFF and self.retry_at < now:
            self.backoff = min(2 * self.backoff, _LONGEST_BACKOFF)
            self.retry_at += self.backoff
        if self.backoff and self.retry_at < now:
            self.retry_at = now + (self.retry_at - now) % self.backoff


class ProvisioningRequests:
    """The requests by the key of their Workload, oldest first. ``on_change`` is called when one comes or goes."""

    def __init__(self, on_change: Callable[[], None]) -> None:
        self._on_change = on_change
        self.pending: dict[str, Request] = {}
        self.granted: dict[str, Request] = {}
        """A request stays here until its booking has ended."""
        self._news: dict[str, None] = {}

    # --- for Kueue ----------------------------------------------------------------------------------------------------

    def add(self, key: str, pods: Sequence[Pod]) -> None:
        self.pending[key] = Request(tuple(pods))
        self._on_change()

    def withdraw(self, key: str) -> None:
        self._news.pop(key, None)
        if self.pending.pop(key, None) or self.granted.pop(key, None):
            self._on_change()

    def take_granted(self) -> list[str]:
        """The keys of the requests that were granted since the last call."""
        news, self._news = self._news, {}
        return list(news)

    # --- for the autoscaler -------------------------------------------------------------------------------------------

    def grant(self, key: str, now: int) -> None:
        self.granted[key] = self.pending.pop(key)
        self.granted[key].provisioned_at, self._news[key] = now, None

    def note_change(self) -> None:
        for request in self.pending.values():
            request.is_hopeless = False

    def bookings(self, now: int) -> Iterator[tuple[int, Request]]:
        """The granted requests whose room is still held, each with the time at which that ends."""
        for key, request in list(self.granted.items()):
            if (end := (request.provisioned_at or 0) + BOOKING) > now:
                yield end, request
            elif key not in self._news:
                del self.granted[key]

    def export_state(self) -> State:
        def stored(requests: dict[str, Request]) -> dict[str, tuple[object, ...]]:
            return {key: astuple(request, recurse=False) for key, request in requests.items()}

        return {"pending": stored(self.pending), "granted": stored(self.granted), "news": self._news.copy()}

    def restore_state(self, state: State) -> None:
        self.pending = {key: Request(*fields) for key, fields in state["pending"].items()}
        self.granted = {key: Request(*fields) for key, fields in state["granted"].items()}
        self._news = state["news"]
