"""Compares the fields of a workload's spec that an API server lets no update change."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig
from gangsched_framework.quantity import parse_quantity

_DEFAULTS = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "volumeMode": "Filesystem",
    "completionMode": "NonIndexed",
    "podManagementPolicy": "OrderedReady",
    "status": "True",  # of a condition in a podFailurePolicy
}
"""What a server fills in, in or below an immutable field."""
_OF_USERS_KEYS = ("matchLabels", "labels", "annotations")
"""No key of these maps has a default, and an empty value counts."""


def changed_field(fields: Iterable[str], old: object, new: object) -> str:
    """Return the first of these dotted paths below ``spec`` that the two manifests store differently, or ''.

    A field that ``new`` omits counts as removed.
    """
    for field in fields:
        path = field.split(".")
        before, after = (_as_stored(dig(each, "spec", *path), path[-1]) for each in (old, new))
        if before != after:
            return field
    return ""


def _as_stored(value: object, field: str) -> object:
    """Return one form for all spellings of a value. It is None for a default, and for an empty map or list."""
    if value == _DEFAULTS.get(field):
        return None
    if isinstance(value, list):
        return [_as_stored(item, "") for item in value] or None
    if isinstance(value, dict):
        return _stored_fields(value, field) or None
    if field == "storage":
        with suppress(ValueError):  # the manifest's reader reports that
            return parse_quantity(str(value)).milli_value
    # An empty storageClassName asks for no class, while a missing one asks for the default class.
    return None if value == "" and field != "storageClassName" else value


def _stored_fields(value: Raw, field: str) -> Raw:
    if field in _OF_USERS_KEYS:
        return value
    if field == "status":  # a server gives each claim template the phase Pending
        return {}
    stored = {name: _as_stored(inner, name) for name, inner in value.items()}
    return {name: inner for name, inner in stored.items() if inner is not None}
