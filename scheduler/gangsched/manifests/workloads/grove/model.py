"""A PodCliqueSet with its defaults filled in. Each ``path`` leads to a field of the manifest that the user wrote."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from gangsched.documents.errors import Step, describe, found
from gangsched.manifests.reading.fields import Raw

Path = tuple[Step, ...]


class Constraint(NamedTuple):
    """A ``topologyConstraint``. ``required`` and ``preferred`` are domains of the ``binding`` that it names."""

    path: Path
    binding: str
    required: str
    preferred: str = ""


class Clique(NamedTuple):
    """Pods from one template. ``places`` leads from the fields of the pod ``template`` to those of the manifest."""

    name: str
    pods: int
    minimum: int
    constraint: Constraint | None
    template: Raw
    places: Mapping[Path, Path]
    counts_path: Path
    """The object that holds its ``replicas`` and ``minAvailable``."""
    size_field: Path = ("replicas",)
    """The field of that object which gives its number of ``pods``."""


class ScalingGroup(NamedTuple):
    """Cliques that are replicated together. The first ``minimum`` replicas belong to the base gang."""

    name: str
    replicas: int
    minimum: int
    constraint: Constraint | None
    cliques: tuple[Clique, ...]
    counts_path: Path


class CliqueSet(NamedTuple):
    """``free`` holds the cliques outside all scaling groups. ``scheduler`` is '' if no clique names one."""

    replicas: int
    free: tuple[Clique, ...]
    groups: tuple[ScalingGroup, ...]
    constraint: Constraint | None
    scheduler: str
    priority_class: str
    priority_path: tuple[str, ...]
    kai_queue: str
    volcano_queue: str

    @property
    def cliques(self) -> list[Clique]:
        return [*self.free, *(clique for group in self.groups for clique in group.cliques)]

    @property
    def constraints(self) -> list[Constraint]:
        """The constraints that name a domain."""
        every = (
            self.constraint,
            *(each.constraint for each in self.groups),
            *(each.constraint for each in self.cliques),
        )
        return [each for each in every if each and (each.required or each.preferred)]


def check_minimum(minimum: int, replicas: int, *path: Step) -> None:
    """Raise InputError unless the ``minAvailable`` of the object at ``path`` lies between 1 and its ``replicas``."""
    if not 1 <= minimum <= replicas:
        raise found(describe(minimum), f"at least 1, and at most its replicas ({replicas})", *path, "minAvailable")


def number(holder: Raw, name: str, default: int, *path: Step, least: int = 0) -> int:
    """Return the checked whole number ``holder[name]``. Raises InputError if it is below ``least``."""
    value: int = default if holder.get(name) is None else holder[name]
    if value < least:
        raise found(describe(value), f"at least {least}", *path, name)
    return value


def only_scheduler(named: Mapping[Path, str]) -> str:
    """Return the name that all these ``schedulerName`` fields have, or ''. Raises InputError if they differ."""
    first = next(iter(named.values()), "")
    for path, name in named.items():
        if name != first:
            raise found(describe(name), f"{describe(first)}, because all cliques need the same scheduler", *path)
    return first
