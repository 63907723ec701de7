"""A workload's manifest with the objects that it stands for. This record gives a workload its identity."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from attrs import Factory, define, evolve, frozen

from gangsched_framework.errors import InputError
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


@frozen
class Earlier:
    """What exists of a workload that is read again."""

    workload: Expansion | None = None
    names: Sequence[str] = ()
    """The names of its pods, those to keep first."""
    succeeded: Collection[str] = ()
    """The names of its pods that have succeeded."""

    def names_by_prefix(self) -> dict[str, list[str]]:
        """The names to use again for each ``generateName``, the first choice last."""
        by_prefix: dict[str, list[str]] = {}
        for name in reversed(dict.fromkeys((*self.names, *self.succeeded))):
            by_prefix.setdefault(name.rpartition("-")[0] + "-", []).append(name)
        return by_prefix


@define
class Expansions:
    """Collects the workloads of one read. ``applied`` gives what the engine already has of a workload."""

    applied: Callable[[str], Earlier] = lambda _: Earlier()
    names_only: bool = False
    """For a deletion: the workloads are listed and not expanded."""
    latest: dict[str, Expansion] = Factory(dict)
    superseded: list[Expansion] = Factory(list)
    places: list[tuple[Sequence[ClusterObject], Callable[[], str]]] = Factory(list)
    """The objects of each manifest in a file, and what finds its ``FILE:LINE``."""

    def earlier(self, key: str) -> Earlier:
        earlier = self.applied(key)
        if known := self.latest.get(key):
            return evolve(earlier, workload=known, names=[*earlier.names, *(pod.name for pod in known.pods)])
        return earlier

    @contextmanager
    def locating(self, objects: Sequence[ClusterObject]) -> Iterator[None]:
        """Give an InputError the file and line of the manifest that made ``objects``."""
        try:
            yield
        except InputError as error:
            own = set(map(identity_of, objects))
            lines = (line() for made, line in reversed(self.places) if not own.isdisjoint(map(identity_of, made)))
            error.where = next(lines, "")
            raise

    def add(self, expansion: Expansion) -> None:
        if known := self.latest.get(expansion.key):
            self.superseded.append(known)
        self.latest[expansion.key] = expansion
