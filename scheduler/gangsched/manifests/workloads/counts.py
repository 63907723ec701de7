"""Reads the numbers of pods in a dumped workload, whose fields may have any type."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from gangsched.manifests.reading.unchecked import dig


class PodCounts(NamedTuple):
    """How many pods a workload's spec wants, and how many its status reports. 0 is unknown."""

    wanted: int = 0
    reported: int = 0


def total(parts: Iterable[object], *names: str) -> int:
    """The sum of these fields over all ``parts``."""
    return sum(count for part in parts for name in names if isinstance(count := dig(part, name), int))


def values_of(mapping: object) -> Iterable[object]:
    return mapping.values() if isinstance(mapping, dict) else ()
