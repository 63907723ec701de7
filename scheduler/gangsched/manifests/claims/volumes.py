"""The storage kinds."""

from __future__ import annotations

from typing import Any

from attrs import evolve

from gangsched.documents.errors import not_one_of
from gangsched.manifests.dumps.common_fields import controller_of
from gangsched.manifests.objects.metadata import Metadata
from gangsched.manifests.objects.selectors import REQUIRED, label_selector, node_selector_term
from gangsched.manifests.reading.amounts import amount_of
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw, each, need, one_of, part
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.validation.selectors import validate_label_selector, validate_node_affinity
from gangsched_framework.claims.stored import NodeSelector
from gangsched_framework.claims.volumes import (
    CSIDriver,
    CSINode,
    CSIStorageCapacity,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
    VolumeAttachment,
)
from gangsched_framework.errors import InputError
from gangsched_framework.pod_spec import LabelSelector, NodeSelectorTerm, Requirement, VolumeRequest
from gangsched_framework.quantity import UNIT, round_away

_ACCESS_MODES = ("ReadWriteOnce", "ReadOnlyMany", "ReadWriteMany", "ReadWriteOncePod")
_CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class"
_DEFAULT_CLASS = ("storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class")
_MIGRATED = ("awsElasticBlockStore", "azureDisk", "cinder", "gcePersistentDisk", "portworxVolume")


def identity(meta: Metadata) -> dict[str, Any]:
    return {"namespace": meta.namespace, "name": meta.name, "uid": meta.uid}


def controller_uid(manifest: Raw) -> str:
    return text_at(controller_of(manifest), "uid")


def node_selector(raw: Raw) -> NodeSelector:
    try:
        validate_node_affinity({REQUIRED: raw})
    except InputError as error:
        error.path = error.path[1:]
        raise
    return each(raw, "nodeSelectorTerms", node_selector_term)


def _selector(raw: Raw) -> LabelSelector:
    validate_label_selector(raw)
    return label_selector(raw)


def _bytes(raw: Raw | None, name: str = "storage") -> int:
    return round_away(amount_of((raw or {}).get(name) or 0), UNIT)


def _access_mode(mode: str) -> str:
    if mode not in _ACCESS_MODES:
        raise not_one_of(mode, _ACCESS_MODES)
    return mode


def volume_request(manifest: Raw) -> VolumeRequest:
    """Read the spec of a claim or a claim template. A volume has the same fields, except for size and selector."""
    request = part(manifest, "spec", _request) or VolumeRequest()
    annotated = ((manifest.get("metadata") or {}).get("annotations") or {}).get(_CLASS_ANNOTATION)
    return request if annotated is None else evolve(request, storage_class=annotated)


def _request(spec: Raw) -> VolumeRequest:
    one_of(spec, "volumeMode", ("Filesystem", "Block"))
    return VolumeRequest(
        spec.get("storageClassName"),
        _bytes((spec.get("resources") or {}).get("requests")),
        each(spec, "accessModes", _access_mode),
        part(spec, "selector", _selector),
        spec.get("volumeMode") or "Filesystem",
        spec.get("volumeAttributesClassName") or "",
    )


def read_volume_claim(context: Context, manifest: Raw, meta: Metadata) -> PersistentVolumeClaim:
    volume, phase = (manifest.get("spec") or {}).get("volumeName") or "", (manifest.get("status") or {}).get("phase")
    completed = "pv.kubernetes.io/bind-completed" in meta.annotations or (phase == "Bound" and not context.from_server)
    return PersistentVolumeClaim(
        **identity(meta),
        request=volume_request(manifest),
        volume_name=volume,
        bound=bool(volume) and completed,
        selected_node=meta.annotations.get("volume.kubernetes.io/selected-node", ""),
        lost=phase == "Lost",
        deleting=meta.deletion_timestamp is not None,
        owner_uid=controller_uid(manifest),
        from_server=context.from_server,
    )


def read_volume(context: Context, manifest: Raw, meta: Metadata) -> PersistentVolume:
    spec, offer = manifest.get("spec") or {}, volume_request(manifest)
    claim, csi = spec.get("claimRef") or {}, spec.get("csi") or {}
    for source in _MIGRATED:
        if spec.get(source):
            context.warn_once(f"PV {source}", f"spec.{source}: in-tree volumes do not count towards CSI attach limits")
    try:
        affinity = part(spec.get("nodeAffinity") or {}, "required", node_selector)
    except InputError as error:
        raise error.under("spec", "nodeAffinity") from None
    return PersistentVolume(
        **identity(meta),
        labels=meta.labels,
        storage_class=offer.storage_class or "",
        capacity=_bytes(spec.get("capacity")),
        access_modes=offer.access_modes,
        volume_mode=offer.volume_mode,
        attributes_class=offer.attributes_class,
        node_affinity=affinity,
        claim=f"{claim.get('namespace') or 'default'}/{claim.get('name')}" if claim else "",
        claim_uid=claim.get("uid") or "",
        phase=(manifest.get("status") or {}).get("phase") or "Available",
        reclaim_policy=spec.get("persistentVolumeReclaimPolicy") or "Retain",
        driver=csi.get("driver") or "",
        handle=csi.get("volumeHandle") or meta.name,
        deleting=meta.deletion_timestamp is not None,
    )


def read_storage_class(_context: Context, manifest: Raw, meta: Metadata) -> StorageClass:
    def line(raw: Raw) -> Requirement:
        return Requirement(need(raw, "key", "a label"), "In", tuple(raw.get("values") or ()))

    one_of(manifest, "volumeBindingMode", ("Immediate", "WaitForFirstConsumer"))
    provisioner = need(manifest, "provisioner", "a driver's name, or kubernetes.io/no-provisioner")
    terms = each(manifest, "allowedTopologies", lambda raw: NodeSelectorTerm(each(raw, "matchLabelExpressions", line)))
    return StorageClass(
        **identity(meta),
        provisioner="" if provisioner == "kubernetes.io/no-provisioner" else provisioner,
        waits_for_consumer=manifest.get("volumeBindingMode") == "WaitForFirstConsumer",
        allowed_topologies=terms or None,
        reclaim_policy=manifest.get("reclaimPolicy") or "Delete",
        is_default=any(meta.annotations.get(name) == "true" for name in _DEFAULT_CLASS),
        creation_timestamp=meta.creation_timestamp,
    )


def read_csi_node(_context: Context, manifest: Raw, meta: Metadata) -> CSINode:
    drivers = {raw.get("name") or "": raw for raw in (manifest.get("spec") or {}).get("drivers") or ()}
    counts = {name: (raw.get("allocatable") or {}).get("count") for name, raw in drivers.items()}
    return CSINode(
        **identity(meta),
        limits={name: count for name, count in counts.items() if count is not None},
        topology_keys={name: tuple(raw.get("topologyKeys") or ()) for name, raw in drivers.items()},
    )


def read_csi_driver(context: Context, manifest: Raw, meta: Metadata) -> CSIDriver:
    spec = manifest.get("spec") or {}
    if spec.get(name := "preventPodSchedulingIfMissing"):
        context.warn_once(name, f"spec.{name}: is not modelled, so it has no effect here")
    return CSIDriver(**identity(meta), storage_capacity=bool(spec.get("storageCapacity")))


def read_storage_capacity(_context: Context, manifest: Raw, meta: Metadata) -> CSIStorageCapacity:
    return CSIStorageCapacity(
        **identity(meta),
        storage_class=need(manifest, "storageClassName", "a StorageClass"),
        node_topology=part(manifest, "nodeTopology", _selector),
        capacity=_bytes(manifest, "capacity"),
        largest=_bytes(manifest, "capacity" if manifest.get("maximumVolumeSize") is None else "maximumVolumeSize"),
    )


def read_attachment(_context: Context, manifest: Raw, meta: Metadata) -> VolumeAttachment:
    spec = manifest.get("spec") or {}
    volume = (spec.get("source") or {}).get("persistentVolumeName") or ""
    return VolumeAttachment(**identity(meta), node_name=spec.get("nodeName") or "", volume_name=volume)
