"""What the kinds share when they write a remedy into a manifest."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from gangsched.manifests.reading.unchecked import dig
from gangsched_framework.objects import Pod

Manifest = dict[str, Any]
"""A copy of a manifest, which is edited in place."""
PodPatch = tuple[Pod, Mapping[str, Any]]
"""A pod and a merge patch of its spec."""


def templates_in(value: Any) -> Iterator[Manifest]:
    if isinstance(dig(value, "spec", "containers"), list):
        yield value
    elif isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from templates_in(inner)


def put(target: Manifest, path: tuple[str, ...], value: object) -> None:
    """Set the field at ``path``, unless ``value`` is None."""
    if value is not None:
        for step in path[:-1]:
            target[step] = target.get(step) or {}
            target = target[step]
        target[path[-1]] = value


def minimum_in(patch: Mapping[str, Any]) -> int | None:
    """The new minimum in a merge patch of a group's spec, if it has one."""
    minimum: int | None = patch.get("minMember") or dig(patch, "schedulingPolicy", "gang", "minCount")
    return minimum


def edit_scheduling(scheduling: Manifest, patch: Mapping[str, Any]) -> None:
    """Apply a merge patch of a group's spec to the ``scheduling`` block that makes the group."""
    put(scheduling, ("schedulingPolicy", "gang", "minCount"), minimum_in(patch))
    if "schedulingConstraints" in patch:
        scheduling.pop("schedulingConstraints", None)
