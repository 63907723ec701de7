"""Reads the topology assignments of a dumped Workload. Any field may be missing.

A dumped Workload occupies the capacity in its ``topologyAssignment``. A running job whose Workload is not in the dump
occupies what its pods request. If a dump lacks the Topology, gangsched warns and admits by quota alone. But if the
queue's status says that the Topology is really missing, the queue admits nothing.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from itertools import islice, repeat

from gangsched.host.kueue.workload import Leaf
from gangsched.manifests.kueue.topology import HOSTNAME
from gangsched.manifests.reading.context import MAX_PODS
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at


def leaves_of(assignment: object) -> dict[Leaf, int]:
    """The pods in each leaf of a ``topologyAssignment``."""
    levels = [str(level) for level in _list(dig(assignment, "levels"))]
    leaves: Counter[Leaf] = Counter()
    for values, count in _domains(assignment):
        if levels and len(values) == len(levels) and isinstance(count, int) and 0 < count <= MAX_PODS:
            leaf = tuple(zip(levels, values, strict=True))
            leaves[leaf[-1:] if levels[-1] == HOSTNAME else leaf] += count
    return dict(leaves)


def _domains(assignment: object) -> Iterator[tuple[list[str], object]]:
    """The label values and the pod count of each leaf. v1beta1 lists them; v1beta2 packs them in ``slices``."""
    for domain in items_at(assignment, "domains"):
        yield [str(value) for value in _list(domain.get("values"))], domain.get("count")
    for packed in items_at(assignment, "slices"):
        columns = map(_values, items_at(packed, "valuesPerLevel"))
        counts = _list(dig(packed, "podCounts", "individual")) or repeat(dig(packed, "podCounts", "universal"))
        size = packed.get("domainCount")
        size = max(0, min(size, MAX_PODS)) if isinstance(size, int) else 0
        for count, *values in islice(zip(counts, *columns, strict=False), size):
            yield list(map(str, values)), count


def _values(level: Raw) -> Iterator[str]:
    individual = level.get("individual")
    if not isinstance(individual, Mapping):
        return repeat(text_at(level, "universal"))
    prefix, suffix = text_at(individual, "prefix"), text_at(individual, "suffix")
    return (f"{prefix}{root}{suffix}" for root in _list(individual.get("roots")))


def _list(value: object) -> list[object]:
    return value if isinstance(value, list) else []
