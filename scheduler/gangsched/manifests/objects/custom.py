"""Reads the objects of the custom kinds that plugins declare, or that workloads refer to."""

from __future__ import annotations

import json
from collections.abc import Mapping

from gangsched.documents.errors import describe, found, invalid
from gangsched.manifests.objects.metadata import Metadata
from gangsched.manifests.reading.context import REFERENCED, Context
from gangsched.manifests.reading.fields import Raw
from gangsched_framework.custom_objects import CustomKind, CustomObject
from gangsched_framework.errors import GangschedError, InputError, PluginError, on_one_line

_MAX_DEPTH = 32
_MAX_VALUES = 1_000_000
"""An API server stores at most 1.5 MiB for an object. With aliases, a small YAML file can describe far more."""


def read_custom_object(kind: CustomKind, _context: Context, manifest: Raw, meta: Metadata) -> CustomObject:
    """Convert the manifest of a custom resource that a plugin has declared into a read-only ``CustomObject``.

    Raises InputError if the manifest is malformed or too large, or if the function ``kind.validate`` rejects the
    object.
    """
    _require_bounded(manifest)
    for part in ("spec", "status"):
        if not isinstance(manifest.get(part), Mapping | None):
            raise found(describe(manifest[part]), "an object", part)
    metadata = {**manifest["metadata"], "name": meta.name}
    if meta.namespace:
        metadata["namespace"] = meta.namespace
    obj = CustomObject(
        name=meta.name,
        namespace=meta.namespace,
        uid=meta.uid,
        creation_timestamp=meta.creation_timestamp,
        api_version=kind.api_version,
        kind=kind.kind,
        manifest={**manifest, "metadata": metadata},
    )
    _validate(kind, obj)
    return obj


def read_referenced(kind: CustomKind, context: Context, manifest: Raw, meta: Metadata) -> CustomObject | None:
    """Keep an object for the workloads that refer to it. Return it only if a plugin has declared its kind too."""
    obj = read_custom_object(kind, context, manifest, meta)
    text = json.dumps(obj.manifest, default=str, skipkeys=True)
    context.facts.setdefault(REFERENCED, {})[f"{kind.kind}/{meta.namespace}/{meta.name}"] = text
    declared = context.kinds.custom.get(kind.kind)
    if declared is None or declared.api_version != manifest["apiVersion"]:
        return None
    return read_custom_object(declared, context, manifest, meta)


def find_referenced(context: Context, kind: str, namespace: str, name: str) -> Raw | None:
    text = context.facts.get(REFERENCED, {}).get(f"{kind}/{namespace}/{name}")
    return json.loads(text) if text else None


def forget_referenced(context: Context, kind: str, namespace: str, name: str) -> None:
    context.facts.get(REFERENCED, {}).pop(f"{kind}/{namespace}/{name}", None)


def _require_bounded(manifest: Raw) -> None:
    """Raise InputError for a manifest that is too deep or too large to copy."""
    level: list[object] = [manifest]
    count = 0
    for _ in range(_MAX_DEPTH):
        below: list[object] = []
        for value in level:
            if isinstance(value, Mapping | list | tuple):
                count += len(value)
                if count > _MAX_VALUES:
                    raise invalid(f"the object has more than {_MAX_VALUES:,} values, which is the limit")
                below += value.values() if isinstance(value, Mapping) else value
        if not below:
            return
        level = below
    raise invalid(f"the object is nested more than {_MAX_DEPTH} levels deep, which is the limit")


def _validate(kind: CustomKind, obj: CustomObject) -> None:
    if kind.validate is None:
        return
    try:
        kind.validate(obj)
    except InputError:
        raise
    except (ValueError, GangschedError) as problem:
        raise invalid(str(problem)) from None
    except Exception as failure:  # a user's function may raise anything
        text = f"kind {kind.kind}: validate raised {type(failure).__name__} for {obj.key}: {failure}"
        raise PluginError(on_one_line(text)) from failure
