"""Remembers the order in which jobs first entered the queue, so that it can break ties in place of their names."""

from __future__ import annotations

from attrs import define, field

from gangsched_framework.infos import QueuedPodInfo
from gangsched_framework.interface import Sortable


@define
class EntryOrder:
    """Gives each job a rank. Sorting by rank and then by name gives the order of entry.

    Jobs that enter in the order of their names share a rank, as do the ungrouped pods of one workload. The engine can
    skip the retries of equal pods in one step only if their sort keys are equal.
    """

    ranks: dict[str, int] = field(factory=dict)
    last_rank: int = 0
    last_key: str = ""
    """The highest key among the entities of ``last_rank``."""

    def rank_of(self, entity: Sortable) -> int:
        job = key = str(entity.key)
        if isinstance(entity, QueuedPodInfo) and entity.pod.workload is not None:
            job = "/".join((entity.pod.namespace, *entity.pod.workload))
        if job not in self.ranks and key < self.last_key:
            self.last_rank, self.last_key = self.last_rank + 1, key
        rank = self.ranks.setdefault(job, self.last_rank)
        if rank == self.last_rank:
            self.last_key = max(self.last_key, key)
        return rank
