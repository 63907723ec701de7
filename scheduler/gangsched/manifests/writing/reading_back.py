"""Reads a written manifest back, and compares the result with its object.

Every field must be equal unless this module excuses it. So a field that the writer does not know causes an error.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from attrs import fields, has

from gangsched.documents.errors import Step, invalid
from gangsched.manifests.reading.context import Defaults
from gangsched.manifests.reading.decoder import Decoder, label_of
from gangsched.manifests.writing.parts import Json, Writable
from gangsched_framework.job_rules import VOLCANO_JOB_NAME
from gangsched_framework.objects import KUBE_GROUP_API, POD_GROUP, Group, Node, Pod, PriorityClass
from gangsched_framework.quantity import round_up_to_milli

Path = tuple[Step, ...]

_WHERE = "to_manifest"
_UNORDERED = ("match_labels", "fields")
"""The fields that hold the keys of a map as a tuple."""


def require_same_object(obj: Writable, manifest: Json) -> None:
    """Raise InputError, naming the field, if the manifest is invalid or would be read as a different object."""
    decoder = Decoder(Defaults(merge_match_label_keys=False))
    if isinstance(obj, Group) and (name := obj.priority_class_name):  # the class has a manifest of its own
        decoder.context.priority_classes[name] = PriorityClass(name, obj.effective_priority)
    (read,) = decoder.decode(manifest, where=_WHERE)
    excused = set(_excused(obj, read))
    for path in _differences(obj, read, ()):
        if path[:1] not in excused and path[:2] not in excused:
            text = "this field cannot be written as it is; change it, or keep the manifest that the object came from"
            problem = invalid(text, *path, where=_WHERE)
            problem.label = label_of(manifest)
            raise problem


def _excused(obj: Writable, read: Any) -> Iterator[Path]:
    """Yield the fields that may differ, because the reader or the engine derives them."""
    yield ("uid",)
    if isinstance(obj, Node):
        yield from [("written_allocatable",), ("last_applied",)]
        if not obj.is_dated:
            yield ("creation_timestamp",)
        if obj.as_edit is None:
            yield ("as_edit",)
    elif isinstance(obj, Pod):
        yield ("workload",) if obj.owner else ("owner",)  # a manifest has one controller, which stands for both
        yield ("is_for_default_scheduler",)
        if obj.status.start_time is None:
            yield ("status", "start_time")
        if obj.usage == read.usage:
            yield ("status", "allocated")
    elif isinstance(obj, Group):
        yield from [("workload_name",), ("default_policy",)]
        if obj.since_1_38 is None or obj.kind == POD_GROUP:  # a PodGroup of an older checkpoint has False
            yield ("since_1_38",)
        if obj.workload and read.labels == {VOLCANO_JOB_NAME: obj.workload[1], **obj.labels}:
            yield ("labels",)
        if obj.priority is None:
            yield ("priority",)
        if obj.api_group != KUBE_GROUP_API:  # its class or its pods give the priority, and the engine the conditions
            yield from [("priority",), ("conditions",)]


def _differences(given: Any, read: Any, path: Path) -> Iterator[Path]:
    """Yield the path of each value that was read differently."""
    if given == read:
        return
    if has(kind := type(given)) and isinstance(given, type(read)):
        for name in (field.name for field in fields(kind) if field.init):
            own, other = getattr(given, name), getattr(read, name, None)
            if name not in _UNORDERED or sorted(own) != sorted(other or ()):
                yield from _differences(own, other, (*path, name))
    elif isinstance(given, tuple | list) and isinstance(read, tuple) and len(given) == len(read):
        for index, (own, other) in enumerate(zip(given, read, strict=True)):
            yield from _differences(own, other, (*path, index))
    elif not isinstance(given, Mapping) or _as_stored(given) != read:
        yield path


def _as_stored(amounts: Mapping[str, object]) -> dict[str, object]:
    """Round amounts up to thousandths, as the API server does."""
    return {name: round_up_to_milli(each) if isinstance(each, int) else each for name, each in amounts.items()}
