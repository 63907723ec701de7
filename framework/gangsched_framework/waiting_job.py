"""The view of a waiting job that the fair sorts and the Backfill plugins get."""

from __future__ import annotations

from typing import Protocol

from gangsched_framework.interface import Sortable
from gangsched_framework.objects import EntityKey, Group, Pod


class Job(Sortable, Protocol):
    """A waiting job: either a pod without a group, or a hierarchy of pod groups."""

    @property
    def key(self) -> EntityKey: ...
    @property
    def source(self) -> Pod | Group:
        """The pod or root group that gives the job its annotations and creation time."""
        ...
