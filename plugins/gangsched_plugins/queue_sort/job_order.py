"""First in, first out and shortest job first. Both ignore priority and take no arguments."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from gangsched_framework.handle import Handle
from gangsched_framework.interface import Sortable
from gangsched_plugins import names


class ArrivalSort:
    """QueueSort by arrival, then by the order in which the jobs were added."""

    name = names.ARRIVAL_SORT
    stable_key = True

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        pass

    def sort_key(self, job: Sortable) -> tuple[float, ...]:
        return (job.arrival, job.sequence)


class DurationSort:
    """QueueSort by duration, then as ArrivalSort. Jobs without a duration come last."""

    name = names.DURATION_SORT
    stable_key = True

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        pass

    def sort_key(self, job: Sortable) -> tuple[float, ...]:
        return (job.duration, job.arrival, job.sequence)
