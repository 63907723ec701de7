"""Reads an object that an API server has accepted and our reader refuses.

Validation differs between versions, and the user cannot edit a cluster's objects. So a single object must not make a
whole dump unreadable, and a bound pod must never stop counting on its node.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from gangsched.documents.errors import Step
from gangsched.manifests.dumps.server import trimmed_pod
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.kinds import Kind
from gangsched_framework.errors import InputError, path_text
from gangsched_framework.objects import ClusterObject, Pod
from gangsched_framework.quantity import MAX_INT64, UNIT, parse_quantity

_AMOUNTS = frozenset(
    {
        *("requests", "limits", "overhead", "allocatedResources", "capacity", "allocatable", "emptyDir"),
        *("hard", "used", "capability", "deserved", "resource", "minResources", "max", "min", "default"),
    }
)
"""Fields that map names to quantities."""
_MOST_REPAIRS = 50
_MOST_ON_A_NODE = 2**50
"""2**50 is a pebibyte. The sum of thousands of such requests still fits in 64 bits."""


def read_odd(
    context: Context, kind: Kind, manifest: Raw, error: InputError, read: Callable[[Raw], list[ClusterObject]]
) -> list[ClusterObject]:
    """Read a rejected object as far as possible, with a warning.

    First it is read without validation. If that fails, the bad fields are dropped. If that fails too, it is skipped.

    A decoder that is not strict may serve a live scheduler, which must not bind a pod without one of its constraints.
    Such a decoder drops fields only from bound pods, and raises InputError for other objects.
    """
    strict, is_pod = context.strict, kind.shape == "Pod"
    manifest = _capped(trimmed_pod(manifest) if is_pod else manifest)
    misnamed = error.path in (("metadata", "name"), ("metadata", "namespace")) and kind.shape in ("Pod", "Node")
    if strict and (misnamed or (kind.built_in and not _has_shape(context, kind, manifest))):
        raise error  # no server accepts that name or a value of the wrong type, so someone has edited the dump
    bound = is_pod and isinstance(spec := manifest.get("spec"), dict) and spec.get("nodeName")
    may_drop = bound or (strict and kind.shape in ("Pod", "Node", "Queue", "VolcanoPodGroup"))
    ignored: list[InputError] = []
    context.strict = False
    try:
        while len(ignored) < _MOST_REPAIRS:
            try:
                objects = read(manifest)
            except InputError as again:
                if not may_drop or (rest := _without(manifest, again.path)) is None:
                    break
                manifest = rest
                ignored.append(again)
                continue
            for each in ignored or [error]:
                _warn(context, each, "ignored" if ignored else "read as it is")
            return objects
    finally:
        context.strict = strict
    if not strict or bound:
        raise error
    _warn(context, error, "the object is skipped")
    return []


def summable(context: Context, pod: Pod, manifest: Raw) -> Raw | None:
    """The manifest of a bound pod with its amounts capped, or None if they are small enough to be summed.

    Anyone can create a pod with a ``nodeName`` and any requests. An overflow on that node would stop the scheduler.
    """
    if not (context.from_server and pod.node_name and pod.usage.large):
        return None
    capped: Raw = _capped(manifest, limit=_MOST_ON_A_NODE)
    if capped == manifest:
        return None
    context.warn_once(
        "huge requests",
        "spec: amounts above 2**50 count as 2**50 on the pod's node, so that the node's totals cannot overflow",
    )
    return capped


def _warn(context: Context, error: InputError, outcome: str) -> None:
    field = path_text(error.path)
    context.warn_once(
        f"invalid {field} {outcome}",
        f"{field}: {error.message} ({outcome}; this is only a warning, since a server accepted it)",
    )


def _has_shape(context: Context, kind: Kind, manifest: Raw) -> bool:
    try:
        context.check(kind.shape, manifest)
    except InputError as error:
        return _quantity(_at(manifest, error.path)) is not None  # out of our range, but well formed
    return True


def _at(value: Any, path: Sequence[Step]) -> object:
    try:
        for step in path:
            value = value[step]
    except LookupError, TypeError:
        return None
    return value


def _quantity(value: object) -> int | None:
    try:
        return parse_quantity(value).nano if isinstance(value, str) else None
    except ValueError:
        return None


def _capped(value: Any, field: object = "", depth: int = 0, limit: int = MAX_INT64) -> Any:
    """A copy in which no amount exceeds ``limit``. For CPU the limit is in millicores."""
    if depth > _MOST_REPAIRS or not isinstance(value, dict | list):
        return value
    if isinstance(value, list):
        return [_capped(item, "", depth + 1, limit) for item in value]
    copy = {name: _capped(item, name, depth + 1, limit) for name, item in value.items()}
    for name in copy if field in _AMOUNTS else ():
        most = limit // 1000 if name == "cpu" else limit
        if (_quantity(copy[name]) or 0) > most * UNIT:
            copy[name] = str(most)
    return copy


def _without(value: Any, path: Sequence[Step]) -> Any:
    """A copy without the innermost part of ``path`` that exists. None if that would be a whole spec or container."""
    while len(path) > 1 and _at(value, path) is None:
        path = path[:-1]
    if len(path) < 2 or {"containers", "initContainers", "nodeName"} & set(path[-2:]):
        return None
    copy = _capped(value)
    parent: Any = _at(copy, path[:-1])
    del parent[path[-1]]
    return copy
