"""Says what a new pod or node takes from its model, which may be an object of a real cluster."""

from __future__ import annotations

from gangsched.builder.documents import Manifest, Path, get, put
from gangsched.why.state.taints import is_passing
from gangsched_framework.objects import Taint

_OF_ANY_KIND: tuple[Path, ...] = (
    ("metadata", "uid"),
    ("metadata", "resourceVersion"),
    ("metadata", "generation"),
    ("metadata", "managedFields"),
    ("metadata", "creationTimestamp"),
    ("metadata", "deletionTimestamp"),
    ("metadata", "deletionGracePeriodSeconds"),
)
_OF_ONE_OBJECT: dict[str, tuple[Path, ...]] = {
    "pods": (*_OF_ANY_KIND, ("spec", "nodeName"), ("spec", "hostname"), ("status",)),
    "node": (
        *_OF_ANY_KIND,
        ("metadata", "labels", "kubernetes.io/hostname"),
        ("spec", "providerID"),
        ("spec", "unschedulable"),
        ("status", "conditions"),
        ("status", "images"),
    ),
}
"""Kind of row -> the fields that identify one object, or that record what has happened to it."""
_TAINTS: Path = ("spec", "taints")


def new_like(model: Manifest, kind: str) -> Manifest:
    """Return a pod that has yet to be scheduled, or a healthy node, with everything else that ``model`` has.

    ``kind`` is the kind of the model's row. ``model`` is a manifest, or the merge patch in a row's ``extra``.

    A pod keeps its owner, because default spreading, Volcano's groups and fair shares treat an owner's pods together.
    """
    copy = model
    for path in _OF_ONE_OBJECT[kind]:
        if get(copy, *path) is not None:
            copy = put(copy, path, None)
    if isinstance(taints := get(copy, *_TAINTS), list):
        lasting = [taint for taint in taints if not _is_temporary(taint)]
        copy = put(copy, _TAINTS, lasting or None)
    return copy


def _is_temporary(taint: object) -> bool:
    return is_passing(Taint(key=str(get(taint, "key")), value=str(get(taint, "value") or "")))
