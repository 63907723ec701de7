"""Keeps the waiting pods of one controller in order, without sorting them all again whenever their share changes.

Under DRF, these *siblings* sort by what they hold together, so each binding changes all their keys. But a store pops
only the first job of a lane, which is here called a *bucket*. So the siblings in one bucket form a *line*, and
only the first of a line needs its true key. The others are stored as if their share were infinite, which keeps their
order among themselves.

The lines belong to the stores, and not to the accounts. A pod that is refused, gated or backing off thus leaves its
line, and the next sibling leads.
"""

from __future__ import annotations

from bisect import bisect_left, insort
from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import Any

from attrs import define, field

from gangsched_framework.accounting.owners import Owner
from gangsched_framework.fair_order import FairOrder, Key
from gangsched_framework.objects import EntityKey
from gangsched_queue.entities import Entity

_Entry = tuple[Key, Any, Entity]
"""The key that a pod entered with, what breaks ties in its store, and the pod."""


@define(eq=False)
class _Line:
    """``leader`` is the entry of the pod that is stored under its true key."""

    owner: Owner
    bucket: Hashable
    entries: list[_Entry] = field(factory=list)
    leader: _Entry | None = None


class SiblingLines:
    """The lines of one store. That enters each job under its ``entering_key``, and applies ``new_keys`` before a read.

    If ``prefix`` is given, each key begins with it.
    """

    def __init__(self, order: FairOrder, prefix: Callable[[Entity], Key] | None = None) -> None:
        self._order = order
        self._owners = order.accounts.owners
        self._prefix = prefix
        self._lines: dict[Owner, dict[Hashable, _Line]] = {}
        self.places: dict[EntityKey, tuple[_Line, _Entry]] = {}
        """Each pod that stands in a line."""
        self.changed: dict[_Line, None] = {}
        """The lines that may have another first pod or another share."""

    def entering_key(self, entity: Entity) -> Key:
        """Return the key under which a job enters its bucket. For all but siblings, that is the true one."""
        if self._owners.siblings and self._owners.of_waiting(entity.key) is not None:
            key = self._order.job_key_behind_siblings(entity)
        else:
            key = self._order.job_key(entity)
        return key if self._prefix is None else self._prefix(entity) + key

    def true_key(self, entity: Entity) -> Key:
        key = self._order.job_key(entity)
        return key if self._prefix is None else self._prefix(entity) + key

    def join(self, entry: _Entry, bucket: Hashable) -> None:
        """Put a job that has entered a bucket in its line, if it has siblings."""
        job = entry[2].key
        owner = self._owners.of_waiting(job)
        if owner is None:
            return
        lines = self._lines.setdefault(owner, {})
        line = lines.get(bucket)
        if line is None:
            line = lines[bucket] = _Line(owner, bucket)
        insort(line.entries, entry)
        self.places[job] = line, entry
        if line.entries[0] is entry:
            self.changed[line] = None

    def leave(self, job: EntityKey) -> None:
        """Take out a pod that stands in a line."""
        line, entry = self.places.pop(job)
        del line.entries[0 if line.entries[0] is entry else bisect_left(line.entries, entry)]
        if line.leader is entry:
            line.leader = None
            self.changed[line] = None
        if not line.entries:
            self.changed.pop(line, None)
            del self._lines[line.owner][line.bucket]
            if not self._lines[line.owner]:
                del self._lines[line.owner]

    def note(self, owners: Iterable[Owner]) -> None:
        """Take note of the owners whose shares have changed."""
        for owner in owners:
            for line in self._lines.get(owner, {}).values():
                self.changed[line] = None

    def new_keys(self) -> Iterator[tuple[Entity, Key]]:
        """Yield each pod that the store must move within its bucket, with its new key."""
        changed, self.changed = self.changed, {}
        for line in changed:
            first = line.entries[0]
            if line.leader is not None and line.leader is not first:
                entering_key, _, overtaken = line.leader
                yield overtaken, entering_key
            line.leader = first
            yield first[2], self.true_key(first[2])

    def followers(self, job: EntityKey) -> Iterator[Entity]:
        """Yield the other pods of the line that this job leads, in order. Yields nothing if it leads none."""
        if self.leads(job):
            line, own = self.places[job]
            yield from (entry[2] for entry in line.entries if entry is not own)

    def leads(self, job: EntityKey) -> bool:
        if job not in self.places:
            return False
        line, entry = self.places[job]
        return line.leader is entry
