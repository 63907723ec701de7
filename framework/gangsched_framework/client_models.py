"""Recognises the objects of the official ``kubernetes`` client, such as ``V1Pod``, without importing that package."""

from __future__ import annotations

import re
from typing import Any

_CLASS_NAME = re.compile(r"(?P<group>[A-Z][a-z]+)?(?P<version>V[0-9]+(?:(?:alpha|beta)[0-9]+)?)(?P<kind>[A-Z]\w*)")
"""A class has its API group in its name only if two groups have the kind, as in ``EventsV1Event``."""
_KINDS_BY_GROUP = {
    "apps": "ControllerRevision DaemonSet Deployment ReplicaSet StatefulSet",
    "batch": "CronJob Job",
    "policy": "Eviction PodDisruptionBudget",
    "node.k8s.io": "RuntimeClass",
    "scheduling.k8s.io": "CompositePodGroup PodGroup PriorityClass Workload",
    "storage.k8s.io": "CSIDriver CSINode CSIStorageCapacity StorageClass VolumeAttachment",
    "resource.k8s.io": "DeviceClass DeviceTaintRule ResourceClaim ResourceClaimTemplate ResourceSlice",
    "": "Binding ComponentStatus ConfigMap Endpoints Event LimitRange Namespace Node PersistentVolume "
    "PersistentVolumeClaim Pod PodTemplate ReplicationController ResourceQuota Secret Service ServiceAccount",
}
_GROUP_OF = {kind: group for group, kinds in _KINDS_BY_GROUP.items() for kind in kinds.split()}
_OTHER_GROUP = "other.k8s.io"
"""Stands for the group of a kind that no scheduler reads, so that the object is skipped like its manifest."""


def is_client_model(value: object) -> bool:
    """Return whether the value is an object of the official ``kubernetes`` Python client.

    Both the generated classes, such as ``V1Pod``, and the dynamic client's ``ResourceInstance`` count.
    """
    kind = type(value)
    return hasattr(kind, "attribute_map") or (kind.__name__ == "ResourceInstance" and hasattr(kind, "to_dict"))


def wire_fields(model: Any) -> dict[str, Any]:
    """Return the fields that are set in a ``kubernetes`` client object, keyed by their JSON names.

    The values may be client objects too. If a resource lacks ``apiVersion`` or ``kind``, as the items of a list do, the
    missing field is derived from the name of the resource's class.
    """
    if not hasattr(type(model), "attribute_map"):
        return dict(model.to_dict())
    names: dict[str, str] = type(model).attribute_map
    fields = {name: value for attribute, name in names.items() if (value := getattr(model, attribute)) is not None}
    is_resource = {"api_version", "kind", "metadata"} <= names.keys()
    return {**_type_of(type(model)), **fields} if is_resource else fields


def _type_of(model_class: type) -> dict[str, str]:
    match = next(filter(None, (_CLASS_NAME.fullmatch(each.__name__) for each in model_class.__mro__)), None)
    if match is None:
        return {}
    kind, version = match["kind"], match["version"].lower()
    group = "events.k8s.io" if match["group"] == "Events" else _GROUP_OF.get(kind.removesuffix("List"), _OTHER_GROUP)
    return {"apiVersion": f"{group}/{version}" if group else version, "kind": kind}
