"""Tells a feature gate that somebody has switched off from one that is off only by gangsched's default.

That matters for SchedulerAsyncPreemption. Clusters have it on, and gangsched leaves it off only to avoid its races. So
what else follows from that gate holds by default, and ends only for those who switch it off themselves.
"""

from __future__ import annotations

from collections.abc import Mapping

ASYNC_PREEMPTION = "SchedulerAsyncPreemption"


class MergedGates(dict[str, bool]):
    """The gates of ``base`` with ``changes``. Unlike a plain dict, it still tells which of them were stated."""

    def __init__(self, base: Mapping[str, bool], changes: Mapping[str, bool]) -> None:
        super().__init__({**base, **changes})
        self._stated = stated_in(base).difference(changes) | stated_in(changes)


def stated_in(gates: Mapping[str, bool]) -> frozenset[str]:
    """Return the names of the gates that somebody has set. A plain mapping states all that it has."""
    return getattr(gates, "_stated", frozenset(gates))


def preempts_synchronously(gates: Mapping[str, bool]) -> bool:
    """Return whether somebody has switched SchedulerAsyncPreemption off."""
    return ASYNC_PREEMPTION in stated_in(gates) and not gates[ASYNC_PREEMPTION]
