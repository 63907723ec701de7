"""Gang: jobs below their minimum come before those that only grow."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from gangsched_framework.fair_order import Job, Key
from gangsched_framework.handle import Handle
from gangsched_framework.job_rules import has_minimum
from gangsched_framework.objects import POD, EntityKey, Group, Pod
from gangsched_plugins import names
from gangsched_plugins.fairshare.book import Book


class Gang:
    """QueueSort of jobs: those below their minimum, called *not ready*, go first. Takes no arguments.

    A PodGroup is ready when its minimum of pods are bound; waiting pods that request nothing count too. A composite
    group is ready when its minimum of children are. A plain pod that waits is not ready.
    """

    name = names.GANG
    stable_key = True

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self._forest = handle.forest
        self._book = Book(handle.accounts)

    def job_key(self, job: Job) -> Key:
        return (self._ready(job.key),)

    def _ready(self, key: EntityKey) -> bool:
        if key.kind == POD:
            return False
        group = self._forest.group(key)
        return group is not None and has_minimum(group, self._forest.child_groups, self._count)

    def _count(self, leaf: Group) -> int:
        return sum(map(self._counts, self._forest.pods(leaf.key).values()))

    def _counts(self, pod: Pod) -> bool:
        """Whether a pod counts for the minimum: it is bound or assumed, or it waits and requests no resources."""
        placed = self._book.accounts.is_placed(pod.key)
        return bool(placed) or (placed is False and self._book.amounts(self._book.accounts.vector(pod)).is_empty)
