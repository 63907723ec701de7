"""The waiting jobs of one profile as a single list, for its PlanningPlugin."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable

from gangsched_framework.backfill import WaitingJob, rounded_down
from gangsched_framework.objects import EntityKey
from gangsched_framework.state.hierarchy import Forest
from gangsched_queue.fair.lanes import Entry, Traits
from gangsched_queue.fair.least_request import missing_of


class JobList:
    """The jobs that may be tried now, sorted by job key without regard to their tenants.

    With Reclaim, it has the rejected jobs too. A job that has found no victims must not lose its reservation for that.
    """

    def __init__(self, forest: Forest) -> None:
        self._forest = forest
        self._entries: list[Entry] = []
        self._jobs: list[WaitingJob] = []
        self._added: dict[EntityKey, tuple[Traits, Entry]] = {}
        """The jobs added since the last read.

        The next read builds their ``WaitingJob``, once per gang and not per pod.
        """

    def _lists(self, traits: Traits) -> bool:
        return not traits.awaits_release or self._forest.has_reclaim

    def add(self, traits: Traits, entry: Entry) -> None:
        if self._lists(traits):
            self._added[entry[2].key] = traits, entry

    def remove(self, traits: Traits, entry: Entry) -> None:
        if self._lists(traits) and self._added.pop(entry[2].key, None) is None:
            at = self._entries.index(entry, bisect_left(self._entries, entry))
            del self._entries[at], self._jobs[at]

    def rekey(self, entry_of: Callable[[EntityKey], Entry]) -> None:
        self._added = {key: (traits, entry_of(key)) for key, (traits, _) in self._added.items()}
        self._jobs.sort(key=lambda each: entry_of(each.job.key))
        self._entries = [entry_of(each.job.key) for each in self._jobs]

    def read(self) -> list[WaitingJob]:
        for traits, entry in self._added.values():
            at, entity = bisect_left(self._entries, entry), entry[2]
            job = WaitingJob(
                job=entity,
                shape=traits.shape,
                rounded_shape=rounded_down(traits.shape, 1),
                minimum=max(1, missing_of(entity, self._forest)),
                duration=entity.duration,
                time_limit=entity.time_limit,
                untried=traits.must_try,
                nominated=any(pod.status.nominated_node_name for pod in entity.pods),
            )
            self._entries.insert(at, entry)
            self._jobs.insert(at, job)
        self._added.clear()
        return self._jobs.copy()
