"""The problems of a single object of Kueue: what a cluster refuses in it, and its immutable fields."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched.documents.errors import printable
from gangsched.manifests.dumps.server import is_from_server
from gangsched.manifests.kueue.refusals import refusals, version_of
from gangsched.manifests.kueue.store import READERS
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.shapes import Shape, known_fields, shape
from gangsched.queue_check.problems import Problem, problem, refusal
from gangsched.queue_check.queue_set import QueueSet, spec_of

_RELEASE = "Kueue 0.19"
_IMMUTABLE: Mapping[str, tuple[str, ...]] = {
    "LocalQueue": ("clusterQueue",),
    "ClusterQueue": ("concurrentAdmissionPolicy",),
    "Topology": ("levels",),
    "AdmissionCheck": ("controllerName",),
}
_IMMUTABLE_WITH_TOPOLOGY = ("topologyName", "nodeLabels", "tolerations")
"""The fields of a ResourceFlavor that cannot change once it has a Topology."""
_SHAPES_WITH_FIELDS = (
    *("ClusterQueueSpec", "CohortSpec", "LocalQueueSpec", "ResourceFlavorSpec", "KueueFairSharing"),
    *("FlavorFungibility", "ClusterQueuePreemption", "BorrowWithinCohort", "KueueResourceGroup", "FlavorResourceQuota"),
)
_SETTLED_SHAPES = ("LabelSelector", "LabelSelectorRequirement", "Taint", "Toleration")
"""Kubernetes defines these, so no release of Kueue adds a field to them."""


def problems(queues: QueueSet) -> Iterator[Problem]:
    for key, manifest in queues.manifests.items():
        yield from (refusal(key, str(error)) for error in refusals(manifest))
        yield from _of_unknown_fields(key, manifest)
        if version_of(manifest) == "v1alpha1" and not is_from_server(manifest):
            yield problem("doubt", key, f"has the version v1alpha1, which {_RELEASE} does not serve")
        if spec_of(manifest).get("concurrentAdmissionPolicy"):
            text = "has a concurrentAdmissionPolicy, which only some releases have; its further rules are not checked"
            yield problem("doubt", key, text)


def _of_unknown_fields(key: str, manifest: Raw) -> Iterator[Problem]:
    """Yield a problem for each field in a Kueue manifest that Kueue's schema does not have at that position.

    A misplaced field is a failure, because kubectl rejects unknown fields. A field that a newer Kueue release may have
    added causes only a warning. So does any unknown field in a manifest that came from an API server.
    """
    unknown: list[tuple[object, Shape]] = []
    if manifest["kind"] in READERS:
        shape(f"Kueue{manifest['kind']}").check(manifest, lambda name, owner: unknown.append((name, owner)))
    for name, owner in unknown:
        is_misplaced = owner.name in _SETTLED_SHAPES or any(name in known_fields(each) for each in _SHAPES_WITH_FIELDS)
        if is_misplaced and not is_from_server(manifest):
            yield refusal(
                key, f"{printable(name)} is not a field of {owner.name.removeprefix('Kueue')}; check its indentation"
            )
        else:
            yield problem("doubt", key, f"has the field {printable(name)}, which {_RELEASE} does not have")


def immutable_edits(before: QueueSet, after: QueueSet) -> Iterator[Problem]:
    for key, manifest in after.manifests.items():
        if key not in before.manifests:
            continue
        old, new, kind = spec_of(before.manifests[key]), spec_of(manifest), manifest["kind"]
        has_topology = kind == "ResourceFlavor" and old.get("topologyName")
        for field in _IMMUTABLE_WITH_TOPOLOGY if has_topology else _IMMUTABLE.get(kind, ()):
            if (old.get(field) or None) != (new.get(field) or None):
                condition = " in a flavor with a topologyName" if has_topology else ""
                text = f"changes spec.{field}, which is immutable{condition}; delete the object and create it again"
                yield problem("immutable", key, text)
