"""``metadata``: identity, labels, times, the controlling owner."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from attrs import frozen

from gangsched.documents.errors import describe, found, invalid, missing
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw, each, need, texts
from gangsched.manifests.reading.names import (
    DNS_LABEL,
    DNS_SUBDOMAIN,
    Syntax,
    require_qualified,
    validate_annotations,
    validate_labels,
)
from gangsched.manifests.workloads.keys import labels_from_owner
from gangsched_framework.errors import InputError

DEFAULT_NAMESPACE = "default"


class Metadata(NamedTuple):  # a NamedTuple is the cheapest to create, and every pod needs one
    """The metadata of an object; times in engine nanoseconds. ``namespace`` is empty for cluster-wide kinds."""

    namespace: str
    name: str
    uid: str
    labels: Mapping[str, str]
    annotations: Mapping[str, str]
    creation_timestamp: int
    deletion_timestamp: int | None
    generation: int
    owner: tuple[str, str] | None


@frozen
class Scope:
    """What the metadata of a kind must look like."""

    kind: str
    namespaced: bool
    name_syntax: Syntax = DNS_SUBDOMAIN


def read_metadata(context: Context, scope: Scope, manifest: Raw, now: int, current: object | None) -> Metadata:
    """Decode ``manifest["metadata"]``; ``current`` is the stored object that the manifest replaces, if any.

    Raises InputError with a path relative to the manifest.
    """
    raw = manifest.get("metadata")
    try:
        if raw is None:
            raise missing("name", "a name")
        context.check("ObjectMeta", raw)
        return _decoded(context, scope, raw, now, current, raw.get("ownerReferences"))
    except InputError as error:
        raise error.under("metadata") from None


def read_sibling_metadata(context: Context, scope: Scope, manifest: Raw, now: int) -> Metadata:
    """Decode the metadata of a new object whose ``ownerReferences`` were checked already, with those of a sibling."""
    raw = dict(manifest["metadata"])
    owners = raw.pop("ownerReferences")
    try:
        context.check("ObjectMeta", raw)
        return _decoded(context, scope, raw, now, None, owners)
    except InputError as error:
        raise error.under("metadata") from None


def _decoded(
    context: Context, scope: Scope, raw: Raw, now: int, current: object | None, owners: list[Raw] | None
) -> Metadata:
    namespace = (raw.get("namespace") or DEFAULT_NAMESPACE) if scope.namespaced else ""
    name = raw.get("name") or ""
    if not name:
        prefix = raw.get("generateName")
        if not prefix:
            raise found(describe(raw.get("name")) if "name" in raw else "nothing", "a name", "name")
        name = context.numbered(scope.kind, namespace, prefix)
    if context.strict:
        _validate(scope, raw, namespace, name)
    uid = raw.get("uid") or getattr(current, "uid", "")
    created, deleted = raw.get("creationTimestamp"), raw.get("deletionTimestamp")
    generation = raw.get("generation")
    labels = texts(raw, "labels")
    owner = _controller(context, owners, labels) if owners else None
    return Metadata(
        namespace,
        name,
        uid or context.new_uid(scope.kind, f"{namespace}/{name}" if namespace else name),
        labels,
        texts(raw, "annotations"),
        context.engine_time(created) if created else getattr(current, "creation_timestamp", context.creation_time(now)),
        context.engine_time(deleted) if deleted else None,
        generation if generation else getattr(current, "generation", 1),
        owner,
    )


def _controller(context: Context, owners: list[Raw], labels: dict[str, str]) -> tuple[str, str] | None:
    """The kind and name of the controlling owner. If only a label tells its API group, this adds it to ``labels``."""
    for owner in owners:
        if owner.get("controller"):
            api, kind, name = owner.get("apiVersion") or "", owner.get("kind") or "", owner.get("name") or ""
            labels.update(labels_from_owner(api, kind, name))
            # Prefix the API version if the kind only shares its name with a built-in selector owner, so that the two
            # are not confused.
            is_foreign = api != context.kinds.selector_owners.get(kind, api)
            return f"{api}/{kind}" if is_foreign else kind, name
    return None


def _validate(scope: Scope, raw: Raw, namespace: str, name: str) -> None:
    scope.name_syntax.require(name, "name" if raw.get("name") else "generateName")
    # The API server ignores the namespace of a cluster-wide object.
    if scope.namespaced and namespace != DEFAULT_NAMESPACE:
        DNS_LABEL.require(namespace, "namespace")
    labels, annotations = raw.get("labels"), raw.get("annotations")
    if labels:
        validate_labels(labels, "labels")
    if annotations:
        validate_annotations(annotations, "annotations")
    if raw.get("ownerReferences"):
        each(raw, "ownerReferences", _validate_owner)
        if sum(bool(owner.get("controller")) for owner in raw["ownerReferences"]) > 1:
            raise invalid(
                "two owners have controller: true; keep it on one of them, because an object can have only one "
                "controller",
                "ownerReferences",
            )
    if raw.get("finalizers"):
        each(raw, "finalizers", require_qualified)


def _validate_owner(owner: Raw) -> None:
    for name in ("apiVersion", "kind", "name", "uid"):
        need(owner, name, "text")
