"""Lists the fields that a service's pod templates state, and tells which of them its last manifest did not state.

A field is named by its path, such as ``template.spec.containers.web.livenessProbe.tcpSocket.port``. No value is kept.
"""

from __future__ import annotations

import json
from collections.abc import Iterator

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.manifests.workloads.revisions import without_defaults

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_TEMPLATES = (("template",), ("leaderWorkerTemplate", "leaderTemplate"), ("leaderWorkerTemplate", "workerTemplate"))

FieldPath = tuple[str, ...]


def stated_fields(workload: object) -> set[FieldPath]:
    """The fields of the workload's templates that are neither empty nor a server's default."""
    fields: set[FieldPath] = set()
    for path in _TEMPLATES:
        template = without_defaults(dig(workload, "spec", *path), "template")
        fields.update(_leaves(template, path))
    return fields


def fields_of_others(stored: Raw) -> set[FieldPath] | None:
    """The fields that a webhook or a tool has added since ``kubectl apply``. None if kubectl has left no manifest."""
    try:
        applied = json.loads(text_at(stored, "metadata", "annotations", LAST_APPLIED))
    except ValueError, RecursionError:
        return None
    return stated_fields(stored) - stated_fields(applied)


def _leaves(value: object, path: FieldPath) -> Iterator[FieldPath]:
    if isinstance(value, dict):
        for field, inner in value.items():
            yield from _leaves(inner, (*path, str(field)))
    elif isinstance(value, list):
        for index, item in enumerate(value):
            name = text_at(item, "mountPath") or text_at(item, "name") or str(index)  # a volume may have two mounts
            yield from _leaves(item, (*path, name))
    elif value not in (None, ""):
        yield path
