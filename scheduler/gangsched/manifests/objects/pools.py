"""Reads a Pool, and checks its sizes."""

from __future__ import annotations

from typing import Any

from gangsched.documents.errors import describe, found, invalid, missing
from gangsched.manifests.objects.metadata import Metadata
from gangsched.manifests.objects.nodes import read_node
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw, texts
from gangsched.manifests.reading.names import DNS_LABEL, validate_labels
from gangsched_framework.durations import parse_duration, timedelta_as_text
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Node, Pool
from gangsched_framework.values import UNSET

POOL_API = "gangsched.dev/v1alpha1"
MOST_NODES = 200_000
HOSTNAME = "kubernetes.io/hostname"

_SPOT_LABELS = {
    "karpenter.sh/capacity-type": "spot",
    "eks.amazonaws.com/capacityType": "SPOT",
    "cloud.google.com/gke-spot": "true",
    "cloud.google.com/gke-preemptible": "true",
    "kubernetes.azure.com/scalesetpriority": "spot",
}
SPOT = "spot nodes and prices are not modelled: every requested node is assumed to arrive, and none is reclaimed"


def read_pool(context: Context, manifest: Raw, meta: Metadata) -> Pool:
    spec: Raw = manifest.get("spec") or {}
    try:
        if spec.get("max") is None:
            raise missing("max", "the most nodes of the pool")
        if not spec.get("template"):
            raise missing("template", "a Node with labels and status.allocatable")
        fields = {"boot": "boot", "scale_down_after": "scaleDownAfter"}
        times = {name: _duration(spec[field], field) for name, field in fields.items() if spec.get(field) is not None}
        pool = Pool(meta.name, _template(context, spec["template"]), spec["max"], spec.get("min") or 0, **times)
        check_pool(pool)
    except InputError as error:
        raise error.under("spec") from None
    if is_spot(pool.template):
        context.warn_once("spot", SPOT)
    return pool


def check_pool(pool: Pool) -> None:
    """Raise InputError for sizes or times that make no sense."""
    for name, size in (("min", pool.min), ("max", pool.max)):
        if not 0 <= size <= MOST_NODES:
            raise found(f"{size} nodes", f"0 to {MOST_NODES}", name)
    if pool.min > pool.max:
        raise invalid(
            f"the pool's minimum of {pool.min} is above the maximum of {pool.max}; lower it, or raise the maximum",
            "min",
        )
    if min(pool.boot, pool.scale_down_after) < 0:
        raise invalid("the duration must not be negative", "boot" if pool.boot < 0 else "scaleDownAfter")


def is_spot(node: Node) -> bool:
    return any(node.labels.get(label) == value for label, value in _SPOT_LABELS.items())


def _duration(value: Any, field: str) -> int:
    try:
        return parse_duration(str(timedelta_as_text(value)))
    except ValueError:
        raise found(describe(value), "a duration such as 90s or 10m", field) from None


def _template(context: Context, raw: Raw) -> Node:
    metadata: Raw = raw.get("metadata") or {}
    name, labels = metadata.get("name") or "", texts(metadata, "labels")
    try:
        validate_labels(labels, "metadata", "labels")
        if name:
            DNS_LABEL.require(name, "metadata", "name")
        # A template may be a copy of a real node. Its host name must not decide which nodes are members.
        labels = {label: value for label, value in labels.items() if label != HOSTNAME}
        node = read_node(
            context, raw, Metadata("", name, "", labels, texts(metadata, "annotations"), UNSET, None, 1, None)
        )
        if not node.allocatable.pods:
            raise missing("pods", "a number such as 110, or no pod can run on the nodes").under("status", "allocatable")
    except InputError as error:
        raise error.under("template") from None
    return node
