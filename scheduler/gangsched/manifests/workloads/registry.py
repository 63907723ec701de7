"""The workload kinds that one engine knows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from gangsched.manifests.facts import text_at
from gangsched.manifests.fields import Raw
from gangsched.manifests.workloads.kind import WorkloadKind

_UNKNOWN = WorkloadKind()
"""Stands for every owner that is not registered. It has the defaults."""


class WorkloadKinds:
    """Finds the kind of a manifest or a key. It never changes, so forks share it."""

    def __init__(self, kinds: Iterable[WorkloadKind]) -> None:
        self._by_group = {(each.group, each.kind): each for each in kinds}
        self._by_name = {each.name: each for each in self}

    def __iter__(self) -> Iterator[WorkloadKind]:
        return iter(self._by_group.values())

    def of_manifest(self, manifest: Raw | None) -> WorkloadKind:
        group = text_at(manifest, "apiVersion").rpartition("/")[0]
        return self._by_group.get((group, text_at(manifest, "kind")), _UNKNOWN)

    def of_key(self, key: str) -> WorkloadKind:
        """The kind of the workload ``Kind/namespace/name``."""
        return self._by_name.get(key.partition("/")[0], _UNKNOWN)
