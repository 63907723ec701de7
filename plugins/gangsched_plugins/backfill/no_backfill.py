"""NoBackfill: nothing starts ahead of the first waiting job."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from gangsched_framework.backfill import JobShape
from gangsched_framework.handle import Handle
from gangsched_framework.interface import Sortable
from gangsched_plugins import names
from gangsched_plugins.backfill.run_times import RunTimes
from gangsched_plugins.common.free_space import FreeSpace


class NoBackfill:
    """Backfill. Takes no arguments."""

    name: str = names.NO_BACKFILL
    refusal_category = "order"
    monotonic_limit = True

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self._handle = handle
        self._free_space: FreeSpace | None = None
        self._times = RunTimes(handle)

    def never_fits(self, shape: JobShape, just_failed: bool) -> bool:
        """True if the job is too large for the empty cluster, or has just failed on an empty cluster."""
        if not self._space(shape).fits_empty_cluster(shape):
            return True
        return just_failed and not any(self._handle.snapshot.table.pods)

    def estimates_version(self) -> int:
        """Return a number that changes when the queue must hand over its waiting jobs again, for new estimates."""
        return self._times.version()

    def backfill_limit(self, first: JobShape, other: JobShape) -> int:
        return -1

    def popped(self, job: Sortable, ahead_of: JobShape | None) -> None:
        pass

    def _space(self, own: JobShape) -> FreeSpace:
        if self._free_space is None:  # created late: the profile does not exist yet when the plugin is built
            self._free_space = FreeSpace(self._handle, own.scheduler_name)
        self._free_space.refresh()
        return self._free_space
