"""The backoff timers of suspended trees, advanced by arithmetic instead of by attempts."""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Callable
from typing import Generic, TypeVar

from attrs import define, field

from gangsched_framework.fair_order import Key
from gangsched_framework.objects import EntityKey
from gangsched_queue.stores.backoff import release_time

F = TypeVar("F")

Member = tuple[Key, EntityKey]
"""A suspended tree. The trees of a batch are popped in the order of these pairs."""

NEVER = 1 << 80


@define(eq=False)
class Batch(Generic[F]):
    """Equal trees that last failed at the same instant and have the same backoff, so they are ``due`` together.

    ``delays`` are the backoff durations from the current one on; the last one repeats. ``rounds`` counts the skipped
    retries. ``failure`` is how the latest would have ended, and ``serial`` is the caller's number for it.
    """

    members: list[Member]
    last: int
    delays: tuple[int, ...]
    due: int
    failure: F
    rounds: int = 0
    serial: int = 0

    def skip(self, now: int, until: int) -> int:
        """Skip the retry that is due, but not before ``now``, and the later ones before ``until``. Returns how many."""
        delays, due, rounds = self.delays, max(self.due, now), 0
        while True:
            last, rounds, delays = due, rounds + 1, delays[1:] or delays
            due = release_time(last + delays[0])
            if due >= until:
                break
            if len(delays) == 1:  # the backoff has reached its maximum: go straight to the last retry
                period = release_time(delays[0])
                more = (until - 1 - due) // period
                rounds, due = rounds + more, due + more * period
        self.last, self.delays, self.due = last, delays, due
        self.rounds += rounds
        return rounds


@define(eq=False)
class Batches(Generic[F]):
    """The batches of one class of equal trees. ``due`` is the time of the earliest retry."""

    batches: list[Batch[F]] = field(factory=list)
    due: int = NEVER
    _joined: dict[EntityKey, int] = field(factory=dict)
    """A tree has skipped its batch's ``rounds`` less this number."""

    def add(self, member: Member, last: int, delays: tuple[int, ...], failure: F) -> None:
        """Add a tree that failed at ``last``."""
        batch = next((each for each in self.batches if each.last == last and each.delays == delays), None)
        if batch is None:
            batch = Batch([], last, delays, release_time(last + delays[0]), failure)
            self.batches.append(batch)
            self.due = min(self.due, batch.due)
        insort(batch.members, member)
        self._joined[member[1]] = batch.rounds

    def remove(self, member: Member) -> tuple[Batch[F], int]:
        """Take a tree out. Returns its batch and the number of retries it skipped."""
        for batch in self.batches:
            at = bisect_left(batch.members, member)
            if at < len(batch.members) and batch.members[at] == member:
                break
        del batch.members[at]
        if not batch.members:
            self.batches.remove(batch)
            self.due = min((each.due for each in self.batches), default=NEVER)
        return batch, batch.rounds - self._joined.pop(member[1])

    def skip(self, now: int, until: int, failure: F, serial: int, take: Callable[[Batch[F]], int] | None = None) -> int:
        """Skip every retry before ``until``, and return how many those are over all trees.

        With ``take``, only that many leading trees of each batch are retried; the others stay due.
        """
        waiting: list[Batch[F]] = []
        retried: dict[tuple[int, int], Batch[F]] = {}
        total = 0
        for batch in self.batches:
            size = len(batch.members)
            count = 0 if batch.due >= until else size if take is None else take(batch)
            if count < size:
                waiting.append(batch)
                if not count:
                    continue
                front, batch.members = batch.members[:count], batch.members[count:]
                batch = Batch(front, batch.last, batch.delays, batch.due, failure, batch.rounds)
            total += count * batch.skip(now, until)
            batch.failure, batch.serial = failure, serial
            timer = batch.last, batch.delays[0]
            retried[timer] = self._merge(retried[timer], batch) if timer in retried else batch
        self.batches = [*waiting, *retried.values()]
        self.due = min([batch.due for batch in self.batches])
        return total

    def _merge(self, one: Batch[F], other: Batch[F]) -> Batch[F]:
        """Join two batches whose timers now coincide."""
        small, large = (one, other) if len(one.members) < len(other.members) else (other, one)
        if shift := large.rounds - small.rounds:
            for _, key in small.members:
                self._joined[key] += shift
        first, last = (bisect_left(large.members, small.members[end]) for end in (0, -1))
        between = large.members[first:last]  # empty for the two parts of a batch that was split
        large.members[first:last] = sorted(between + small.members) if between else small.members
        return large
