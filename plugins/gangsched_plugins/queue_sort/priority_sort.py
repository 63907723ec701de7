"""PrioritySort: higher priority first, then the entity that has waited longer."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, cast

from gangsched_framework.handle import Handle
from gangsched_framework.interface import Sortable
from gangsched_framework.uids import is_server_uid
from gangsched_framework.waiting_job import Job
from gangsched_plugins.names import PRIORITY_SORT


class PrioritySort:
    """QueueSort of pods and groups alike. Takes no arguments."""

    name = PRIORITY_SORT
    _handle: Handle | None = None  # a subclass need not call the constructor

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self._handle = handle

    def sort_key(self, entity: Sortable) -> tuple[int, ...]:
        """(−priority, queue timestamp), with a third item for a job that was added to a cluster's dump.

        A dump's jobs enter our queue when the dump is read, although they have waited in the real one. They must not
        tie with a job that is submitted at that instant.

        In a replay of plain manifests, the third item keeps the jobs in the order of the file.
        """
        if (order := getattr(self._handle, "entry_order", None)) is not None:
            return (-entity.priority, entity.timestamp, order.rank_of(cast("Job", entity).source))
        if getattr(self._handle, "has_dump", False) and _is_added(entity):
            return (-entity.priority, entity.timestamp, 1)
        return (-entity.priority, entity.timestamp)


def _is_added(entity: Any) -> bool:
    """Whether the job's pods are the simulation's own: no server gave them a uid, and they are newer than the dump."""
    first = next(iter(entity.members()), None)
    return first is not None and not is_server_uid(first.pod.uid) and first.pod.creation_timestamp >= 0
