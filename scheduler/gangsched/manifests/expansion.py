"""A workload's manifest with the objects that it stands for. This record gives a workload its identity."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from attrs import Factory, define, frozen

from gangsched_framework.objects import ClusterObject, Pod, SelectorOwner

Identity = tuple[str, str, str]
"""Kind, namespace and name."""


def identity_of(obj: ClusterObject) -> Identity:
    return obj.kind if isinstance(obj, SelectorOwner) else type(obj).__name__, getattr(obj, "namespace", ""), obj.name


@frozen(eq=False)
class Expansion:
    """A workload as it was last applied."""

    key: str
    """``Kind/namespace/name``. The kind of Volcano's Job is ``VolcanoJob``."""
    uid: str = ""
    manifest: Mapping[str, Any] | None = None
    """None if only its pods are known, as in a dump."""
    objects: tuple[ClusterObject, ...] = ()
    """Its pods, groups and selectors, as its controller would create them."""

    @property
    def kind(self) -> str:
        return self.key.partition("/")[0]

    @property
    def pods(self) -> list[Pod]:
        return [obj for obj in self.objects if isinstance(obj, Pod)]


@define
class Expansions:
    """Collects the workloads of one read. ``applied`` gives the uid and the pod names that a workload already has."""

    applied: Callable[[str], tuple[str, Iterable[str]]]
    names_only: bool = False
    """For a deletion: the workloads are listed and not expanded."""
    latest: dict[str, Expansion] = Factory(dict)
    superseded: list[Expansion] = Factory(list)

    def earlier(self, key: str) -> tuple[str, dict[str, list[str]]]:
        """The uid to keep, and the names to use again for each ``generateName``, the first choice last."""
        uid, names = self.applied(key)
        if known := self.latest.get(key):
            uid, names = known.uid, [*names, *(pod.name for pod in known.pods)]
        by_prefix: dict[str, list[str]] = {}
        for name in reversed(dict.fromkeys(names)):
            by_prefix.setdefault(name[: name.rfind("-") + 1], []).append(name)
        return uid, by_prefix

    def add(self, expansion: Expansion) -> None:
        if known := self.latest.get(expansion.key):
            self.superseded.append(known)
        self.latest[expansion.key] = expansion
