"""The problems of a single object of Kueue: what a cluster refuses in it, and its immutable fields.

A fraction without quotes, such as ``weight: 0.5``, is refused, except in a new ClusterQueue, where Kueue's webhook
repairs it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched.manifests.dumps.server import is_from_server
from gangsched.manifests.kueue.refusals import refusals, version_of
from gangsched.manifests.kueue.topology import HOSTNAME
from gangsched.manifests.reading.fields import Raw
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


def problems(queues: QueueSet) -> Iterator[Problem]:
    for key, manifest in queues.manifests.items():
        yield from (refusal(key, str(error)) for error in refusals(manifest))
        if version_of(manifest) == "v1alpha1" and not is_from_server(manifest):
            yield problem("doubt", key, f"has the version v1alpha1, which {_RELEASE} does not serve")
        if spec_of(manifest).get("concurrentAdmissionPolicy"):
            text = "has a concurrentAdmissionPolicy, which only some releases have; its further rules are not checked"
            yield problem("doubt", key, text)


def of_edits(before: QueueSet, after: QueueSet) -> Iterator[Problem]:
    """Yield the edits of immutable fields, and a doubt for each edit that only one of Kueue 0.19 and 0.20 accepts."""
    for key, old, new in after.changed_since(before):
        if key not in after.kueue:
            continue
        if version_of(new) == "v1beta1" and not is_from_server(new):
            yield problem("doubt", key, f"has the version v1beta1, which {_RELEASE} serves and 0.20 does not")
        if not old:
            continue
        yield from _immutable_edits(key, new["kind"], spec_of(old), spec_of(new))
        if all(any("onFlavors" in error.path for error in refusals(each)) for each in (old, new)):
            yield problem(
                "doubt", key, f"already has invalid onFlavors; {_RELEASE} takes other edits, and 0.20 does not"
            )


def _immutable_edits(key: str, kind: str, old: Raw, new: Raw) -> Iterator[Problem]:
    has_topology = kind == "ResourceFlavor" and old.get("topologyName")
    condition = " in a flavor with a topologyName" if has_topology else ""
    for field in _IMMUTABLE_WITH_TOPOLOGY if has_topology else _IMMUTABLE.get(kind, ()):
        if (old.get(field) or None) == (new.get(field) or None):
            continue
        if _is_mutable_in_0_20(field, old, new):
            yield problem("doubt", key, f"changes spec.{field}{condition}, which {_RELEASE} refuses and 0.20 allows")
        else:
            text = f"changes spec.{field}, which is immutable{condition}; delete the object and create it again"
            yield problem("immutable", key, text)


def _is_mutable_in_0_20(field: str, old: Raw, new: Raw) -> bool:
    if field == "levels":
        return all(spec[field][-1]["nodeLabel"] == HOSTNAME for spec in (old, new))
    return field in ("nodeLabels", "tolerations")
