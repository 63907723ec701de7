"""The volumes and claim templates that the input lacks, and that gangsched assumes a cluster would provide."""

from __future__ import annotations

from collections.abc import Iterable

from gangsched.manifests.objects.metadata import Metadata
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.own_annotations import MADE_UP
from gangsched.manifests.reading.unchecked import text_at
from gangsched_framework.claims.devices import ResourceClaimTemplate
from gangsched_framework.claims.stored import Stored
from gangsched_framework.objects import Node

_ASSUMED = "Assumed|"


def assumed_uid(key: str) -> str:
    return _ASSUMED + key


def is_assumed(obj: object) -> bool:
    """Whether gangsched has made up this volume, claim or template. The real object of its name takes its place."""
    return isinstance(obj, Stored) and obj.uid.startswith(_ASSUMED)


def are_made_up(objects: Iterable[object]) -> bool:
    """Whether these include nodes, and all come from a shape. There is then no cluster to export volumes from."""
    has_nodes = False
    for node in (obj for obj in objects if isinstance(obj, Node)):
        if MADE_UP not in node.annotations:
            return False
        has_nodes = True
    return has_nodes


def read_compute_domain(_context: Context, manifest: Raw, meta: Metadata) -> ResourceClaimTemplate | None:
    """Return the claim template that NVIDIA's driver creates for a ComputeDomain. Here it asks for no device."""
    if not (name := text_at(manifest, "spec", "channel", "resourceClaimTemplate", "name")):
        return None
    return ResourceClaimTemplate(namespace=meta.namespace, name=name, uid=assumed_uid(f"{meta.namespace}/{name}"))
