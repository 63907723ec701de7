"""Keeps one record of each workload's end: its time, its reason, and what was removed with it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from typing import NamedTuple

from gangsched.host.jobs.removed_names import RemovedNames
from gangsched.manifests.workloads.job.status import Ending
from gangsched_framework.saved_state import State


class Sentence(NamedTuple):
    """A sentence on what has become of a workload. It keeps its regular ``verb`` apart, so that it has either tense."""

    start: str
    """The whole sentence if there is no ``verb``, as in a checkpoint of 0.8.0 or earlier."""
    verb: str = ""
    rest: str = ""

    def text(self, *, is_past: bool = False) -> str:
        return f"{self.start} {self.verb}{'ed' if is_past else 's'} {self.rest}" if self.verb else self.start


class Removed(NamedTuple):
    """What a deadline, a TTL or a rule has removed, so that a call that names it later can say what became of it."""

    by: str
    """The field that did it."""
    names: tuple[str, ...] = ()
    """The patterns of the objects' names. See ``removed_names``."""


class End(NamedTuple):
    """When and how a workload has ended. It is final, and outlives a workload that its TTL deletes."""

    time: int
    how: Ending
    failure: Sentence | None = None
    """Which loss or rule has failed the workload."""
    removed: Removed | None = None


class Ends:
    """The ends of one engine's workloads, by ``Kind/namespace/name``. ``Workloads`` is its only writer.

    A failure or a removal may come before the end. It waits apart until then, because an edit can still save the
    workload, and a bare pod never gets an end.
    """

    def __init__(self) -> None:
        self.by_key: dict[str, End] = {}
        self._predicted_failures: dict[str, Sentence] = {}
        self._removed_before_end: dict[str, Removed] = {}
        # These three are indexes of the tables above.
        self.failures = Failures(self.by_key, self._predicted_failures)
        self.removed_by: dict[str, str] = {}
        self.removed_names = RemovedNames()

    def add(self, key: str, time: int, how: Ending) -> None:
        failure = self._predicted_failures.pop(key, None)
        removed = self._removed_before_end.pop(key, None)
        self.by_key[key] = End(time, how, failure, removed)

    def put_back(self, key: str, end: End) -> None:
        self.add(key, end.time, end.how)
        if end.failure is not None:
            self.note_failure(key, end.failure)
        if end.removed is not None:
            self.note_removal(key, end.removed.by, end.removed.names)

    def note_failure(self, key: str, failure: Sentence) -> None:
        self.failures.members.add(key)
        if key in self.by_key:
            self.by_key[key] = self.by_key[key]._replace(failure=failure)
        else:
            self._predicted_failures[key] = failure

    def withdraw_failure(self, key: str) -> bool:
        """Drop a predicted failure. Returns whether there was one."""
        if self._predicted_failures.pop(key, None) is None:
            return False
        self.failures.members.remove(key)
        return True

    def note_removal(self, key: str, field: str, names: Iterable[str]) -> None:
        """Add the names to those that the workload has lost before. The latest field counts as the remover of all."""
        new_names = tuple(names)
        self.removed_by[key] = field
        self.removed_names.add(key, new_names)
        removed = Removed(field, tuple(dict.fromkeys((*self._names_of(key), *new_names))))
        if key in self.by_key:
            self.by_key[key] = self.by_key[key]._replace(removed=removed)
        else:
            self._removed_before_end[key] = removed

    def _names_of(self, key: str) -> tuple[str, ...]:
        removed = self.by_key[key].removed if key in self.by_key else self._removed_before_end.get(key)
        return () if removed is None else removed.names

    def forget(self, key: str) -> None:
        if self.removed_by.pop(key, None):
            self.removed_names.forget(key, self._names_of(key))
        self.failures.members.discard(key)
        for table in (self.by_key, self._predicted_failures, self._removed_before_end):
            table.pop(key, None)

    def export_state(self) -> State:
        return {
            "ends": {key: _exported(end) for key, end in self.by_key.items()},
            "predicted_failures": {key: tuple(failure) for key, failure in self._predicted_failures.items()},
            "removed_before_end": {key: tuple(removed) for key, removed in self._removed_before_end.items()},
        }

    def restore_state(self, state: State) -> None:
        for key, (time, how, failure, removed) in state.get("ends", {}).items():
            self.add(key, time, Ending(*how))
            if failure is not None:
                self.note_failure(key, Sentence(*failure))
            if removed is not None:
                self.note_removal(key, *removed)
        for key, failure in state.get("predicted_failures", {}).items():
            self.note_failure(key, Sentence(*failure))
        for key, removed in state.get("removed_before_end", {}).items():
            self.note_removal(key, *removed)


def _exported(end: End) -> tuple[object, ...]:
    failure = None if end.failure is None else tuple(end.failure)
    removed = None if end.removed is None else tuple(end.removed)
    return end.time, tuple(end.how), failure, removed


class Failures(Mapping[str, Sentence]):
    """The workloads that have failed, in the order of their ends, and then those that are bound to fail.

    It is a view and no copy, because each call of an engine asks whether there is a failure, and most ends have none.
    """

    def __init__(self, ends: Mapping[str, End], predicted: Mapping[str, Sentence]) -> None:
        self._ends = ends
        self._predicted = predicted
        self.members: set[str] = set()

    def __getitem__(self, key: str) -> Sentence:
        failure = self._ends[key].failure if key in self._ends else None
        return self._predicted[key] if failure is None else failure

    def __contains__(self, key: object) -> bool:
        return key in self.members

    def __iter__(self) -> Iterator[str]:
        keys = chain(self._ends, self._predicted) if self.members else ()
        return filter(self.members.__contains__, keys)

    def __len__(self) -> int:
        return len(self.members)
