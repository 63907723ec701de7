"""Backoff timers for the trees whose retries are skipped (*suspended* trees). Arithmetic advances them."""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Callable
from operator import attrgetter

from attrs import define, evolve, field

from gangsched_framework.fair_order import Key
from gangsched_framework.objects import EntityKey
from gangsched_queue.stores.backoff import release_time

Member = tuple[Key, EntityKey]
"""A tree or pod of a batch. The members of a batch are popped in the order of these pairs."""

NEVER = 1 << 80
_DUE = attrgetter("due")


@define(eq=False)
class Batch[F]:
    """Trees that last failed at the same instant and have the same backoff, so they are ``due`` together.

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
    period: int = field(init=False)
    """The time between two retries once the backoff has stopped growing."""

    def __attrs_post_init__(self) -> None:
        self.period = release_time(self.delays[-1])

    def after_retries(self, now: int, until: int) -> tuple[int, int, tuple[int, ...], int]:
        """How many retries fall from ``now`` to before ``until``, and ``last``, ``delays`` and ``due`` after them.

        The batch must be due before ``until``.
        """
        delays, due, rounds = self.delays, self.due, 0
        while delays[1:] or due < now:  # the backoff still grows, or the first retry is late
            last, rounds, delays = max(due, now), rounds + 1, delays[1:] or delays
            due = release_time(last + delays[0])
            if due >= until:
                return rounds, last, delays, due
        more = (until - 1 - due) // self.period
        last = due + more * self.period
        return rounds + more + 1, last, delays, last + self.period


@define(eq=False)
class Batches[F]:
    """The batches of one class of trees, in order of their next retry. ``due`` is the earliest."""

    batches: list[Batch[F]] = field(factory=list)
    due: int = NEVER
    _joined: dict[EntityKey, int] = field(factory=dict)
    """Each tree's offset: it has skipped its batch's ``rounds`` minus this number of retries."""

    def add(self, member: Member, last: int, delays: tuple[int, ...], failure: F) -> None:
        """Add a tree that failed at ``last``."""
        batch = next((each for each in self.batches if each.last == last and each.delays == delays), None)
        if batch is None:
            batch = Batch([], last, delays, release_time(last + delays[0]), failure)
            insort(self.batches, batch, key=_DUE)
            self.due = min(self.due, batch.due)
        insort(batch.members, member)
        self._joined[member[1]] = batch.rounds

    def adopt(self, member: Member, source: Batch[F], skipped: int) -> None:
        """Add a tree that ``remove`` took out of another ``Batches``. Its timer continues unchanged."""
        timer = source.last, source.delays, source.serial
        equal = (each for each in self.batches if (each.last, each.delays, each.serial) == timer)
        batch = next((each for each in equal if each.failure is source.failure), None)
        if batch is None:
            batch = evolve(source, members=[])
            insort(self.batches, batch, key=_DUE)
            self.due = min(self.due, batch.due)
        insort(batch.members, member)
        self._joined[member[1]] = batch.rounds - skipped

    def remove(self, member: Member) -> tuple[Batch[F], int]:
        """Take a tree out. Returns its batch and the number of retries it skipped."""
        for batch in self.batches:
            at = bisect_left(batch.members, member)
            if at < len(batch.members) and batch.members[at] == member:
                break
        else:
            raise KeyError(member)
        del batch.members[at]
        if not batch.members:
            self.batches.remove(batch)
            self.due = self.batches[0].due if self.batches else NEVER
        return batch, batch.rounds - self._joined.pop(member[1])

    def skipped(self, key: EntityKey, batch: Batch[F]) -> int:
        """How many retries a tree of this batch has skipped."""
        return batch.rounds - self._joined[key]

    def due_before(self, time: int) -> list[Batch[F]]:
        return self.batches[: bisect_left(self.batches, time, key=_DUE)]

    def skip(self, now: int, until: int, failure: F, serial: int, take: Callable[[Batch[F]], int] | None = None) -> int:
        """Skip every retry before ``until``, and return how many those are over all trees.

        With ``take``, only that many leading trees of each batch are retried; the others stay due.
        """
        batches, total = self.batches, 0
        retried: dict[int, Batch[F]] = {}
        for batch in batches[:]:
            if (due := batch.due) >= until:
                break
            count = len(batch.members)
            if take is not None and (ahead := take(batch)) < count:
                if not ahead:
                    continue
                count, front, batch.members = ahead, batch.members[:ahead], batch.members[ahead:]
                batches.append(batch := Batch(front, batch.last, batch.delays, due, failure, batch.rounds))
            if due < now or len(batch.delays) > 1:
                rounds, batch.last, batch.delays, batch.due = batch.after_retries(now, until)
            else:  # as ``after_retries``, without the call: nearly all batches of a long backlog come here
                rounds = (until - 1 - due) // batch.period + 1
                batch.due = due + rounds * batch.period
                batch.last = batch.due - batch.period
            batch.rounds += rounds
            total += count * rounds
            batch.failure, batch.serial = failure, serial
            other = retried.setdefault(batch.last, batch)
            if other is not batch and other.delays == batch.delays:
                retried[batch.last] = self._merge(other, batch)
        if total:
            batches.sort(key=_DUE)
            self.due = batches[0].due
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
        self.batches.remove(small)
        return large
