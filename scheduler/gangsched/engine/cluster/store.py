"""The cluster event that a change in the ``ObjectStore`` causes."""

from __future__ import annotations

from gangsched_framework.claims import devices, volumes
from gangsched_framework.claims.stored import Stored
from gangsched_framework.custom_objects import CustomKind
from gangsched_framework.events import Action, ClusterEvent, Resource
from gangsched_framework.state.object_store import kind_in_store

_RESOURCES: dict[type, Resource] = {
    volumes.PersistentVolumeClaim: Resource.PERSISTENT_VOLUME_CLAIM,
    volumes.PersistentVolume: Resource.PERSISTENT_VOLUME,
    volumes.StorageClass: Resource.STORAGE_CLASS,
    volumes.CSINode: Resource.CSI_NODE,
    volumes.CSIDriver: Resource.CSI_DRIVER,
    volumes.CSIStorageCapacity: Resource.CSI_STORAGE_CAPACITY,
    volumes.VolumeAttachment: Resource.VOLUME_ATTACHMENT,
    devices.DeviceClass: Resource.DEVICE_CLASS,
    devices.ResourceSlice: Resource.RESOURCE_SLICE,
    devices.DeviceTaintRule: Resource.RESOURCE_SLICE,
    devices.ResourceClaim: Resource.RESOURCE_CLAIM,
}


def event_of(old: Stored | None, new: Stored | None) -> ClusterEvent | None:
    """None if nothing changed, and for a kind that only controllers read."""
    subject = new or old
    if subject is None or old == new:
        return None
    kind = kind_in_store(subject)
    resource = kind if isinstance(kind, CustomKind) else _RESOURCES.get(kind)
    if resource is None:
        return None
    if isinstance(subject, devices.DeviceTaintRule):  # upstream's plugins see a rule as an update of slices
        return ClusterEvent(resource, Action.UPDATE_OTHER)
    return ClusterEvent(resource, Action.ADD if old is None else Action.DELETE if new is None else Action.UPDATE_OTHER)
