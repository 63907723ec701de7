"""The objects of a remedy as JSON."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from attrs import asdict

from gangsched.why.wording import quota_amount
from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim
from gangsched_framework.custom_objects import CustomObject
from gangsched_framework.objects import ClusterObject, Node, Pod, PriorityClass, Queue, Taint
from gangsched_framework.pod_spec import Toleration
from gangsched_framework.resources import MEMORY, PODS, REQUESTED, Resources
from gangsched_framework.resources import quantity as quantity

NEW_CLAIM_SIZE = "1Gi"
LOCAL_DISKS = "/mnt/disks"
LOWER_REQUESTS = "lowerRequests"
"""An extra key in the patch of a pod's spec: container -> resource -> the most that it may request."""
REMOVE_RULES = "removeRules"
"""Another extra key: the rules of affinity or spread to remove, the pod's labels, and the paths in its spec."""


def amounts_of(resources: Resources) -> dict[str, int]:
    """The amounts that are not zero, extended resources first."""
    return {name: value for name in (*resources.scalars, *REQUESTED, PODS) if (value := resources.get(name))}


def fields_of(obj: Taint | Toleration) -> dict[str, str]:
    return {name: value for name, value in asdict(obj).items() if value}


def reference(obj: ClusterObject) -> dict[str, str]:
    """Names an object, and the workload to edit if a controller creates it."""
    kind = obj.kind if isinstance(obj, CustomObject) else type(obj).__name__
    found = {"kind": kind, "namespace": getattr(obj, "namespace", ""), "name": obj.name}
    found["workload"] = "/".join(getattr(obj, "workload", None) or ())
    return {key: value for key, value in found.items() if value}


def patch_entry(obj: ClusterObject, patch: Mapping[str, Any]) -> dict[str, Any]:
    """An entry of ``patch`` in JSON. A merge patch cannot edit one container, so that takes a JSON patch."""
    if isinstance(obj, Pod) and (operations := pod_operations(obj, patch)):
        return {**reference(obj), "patch": {}, "jsonPatch": operations}
    return {**reference(obj), "patch": patch}


def pod_operations(edited: Pod, patch: Mapping[str, Any]) -> list[dict[str, Any]]:
    """The JSON patch for the ``LOWER_REQUESTS`` or ``REMOVE_RULES`` of a pod's patch. Empty if it has none."""
    if removal := patch.get("spec", {}).get(REMOVE_RULES):
        *_, paths = removal
        return [{"op": "remove", "path": "/".join(map(str, ("/spec", *path)))} for path in paths]
    lowered = patch.get("spec", {}).get(LOWER_REQUESTS, ())
    return [
        {
            "op": "add",
            "path": f"/spec/containers/{at}/resources/requests",
            "value": {name: quantity(*quota_amount(name, value)) for name, value in container.requests.items()},
        }
        for at, container in enumerate(edited.spec.containers)
        if container.name in lowered
    ]


def manifest_of(obj: ClusterObject) -> dict[str, Any]:
    """The manifest of an object that a remedy adds.

    A new pod gets only a reference, since it is a copy of a member of its group.
    """
    if isinstance(obj, Queue):
        head = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue"}
        return {**head, "metadata": {"name": obj.name}, "spec": {"weight": obj.weight}}
    if isinstance(obj, PriorityClass):
        head = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
        return {**head, "metadata": {"name": obj.name}, "value": obj.value}
    if isinstance(obj, PersistentVolumeClaim):
        return claim_manifest(obj.namespace, obj.name, obj.request.storage_class or "")
    if isinstance(obj, PersistentVolume):
        return _volume_manifest(obj)
    if isinstance(obj, Pod):
        return {**reference(obj), "podGroup": obj.group_name}
    assert isinstance(obj, Node)
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": obj.name, "labels": dict(obj.labels)},
        "spec": {"taints": [fields_of(taint) for taint in obj.taints]} if obj.taints else {},
        "status": {"allocatable": {name: quantity(name, value) for name, value in amounts_of(obj.allocatable).items()}},
    }


def _volume_manifest(volume: PersistentVolume) -> dict[str, Any]:
    """The manifest of a local volume. The input does not say where its disk is mounted."""
    terms = [
        {"matchExpressions": [{**asdict(line), "values": list(line.values)} for line in term.match_expressions]}
        for term in volume.node_affinity or ()
    ]
    namespace, _, claim = volume.claim.partition("/")
    spec = {
        "storageClassName": volume.storage_class,
        "claimRef": {"namespace": namespace, "name": claim},
        "capacity": {"storage": quantity(MEMORY, volume.capacity)},
        "accessModes": list(volume.access_modes),
        "volumeMode": volume.volume_mode,
        "local": {"path": f"{LOCAL_DISKS}/{volume.name}"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": terms}},
    }
    metadata = {"name": volume.name, **({"labels": dict(volume.labels)} if volume.labels else {})}
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}


def claim_manifest(namespace: str, name: str, storage_class: str) -> dict[str, Any]:
    """The manifest of a missing claim that a pod refers to. The input gives no size, so a default is used."""
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": NEW_CLAIM_SIZE}}}
    head = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"namespace": namespace, "name": name}}
    return {**head, "spec": {**spec, "storageClassName": storage_class}}
