"""What scheduler_perf makes beside pods and nodes: volumes, CSINodes and ResourceSlices, as manifests."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

Manifest = dict[str, Any]

MOST_DEVICES = 128
"""The API server's limit on the devices of one ResourceSlice."""


def changed(manifest: Manifest, section: str, /, **fields: Any) -> Manifest:
    """A copy with ``fields`` set in one section. A section that is not a mapping is left for the decoder to report."""
    old = manifest.get(section) or {}
    return {**manifest, section: {**old, **fields} if isinstance(old, dict) else old}


def with_volume(
    pod: Manifest, volume: Manifest, claim: Manifest, namespace: str, index: int, *, bound: bool
) -> list[Manifest]:
    """A volume and a claim from their templates, and the pod with that claim in place of its own volumes."""
    claim_name = f"pvc-{index}"
    volume_name = f"{namespace}-vol-{index}"
    claim = changed(claim, "metadata", name=claim_name, namespace=namespace)
    volume = changed(volume, "metadata", name=volume_name)
    if isinstance(spec := volume.get("spec"), dict) and spec.get("csi"):
        volume["spec"] = changed(spec, "csi", volumeHandle=volume_name)
    if bound:
        volume = changed(volume, "spec", claimRef={"namespace": namespace, "name": claim_name})
        volume = changed(volume, "status", phase="Bound")
        claim = changed(claim, "spec", volumeName=volume_name)
        claim = changed(claim, "status", phase="Bound")
    pod = changed(pod, "spec", volumes=[{"name": "vol", "persistentVolumeClaim": {"claimName": claim_name}}])
    return [volume, claim, pod]


def with_allocatable(node: Manifest, amounts: Mapping[str, str]) -> Manifest:
    status = node.get("status") or {}
    if not isinstance(status, dict):
        return node
    status = {**status, "allocatable": status.get("allocatable") or status.get("capacity")}  # as the API server does
    return {**node, "status": changed(status, "allocatable", **amounts)}


def csi_node(node: str, limits: Mapping[str, Any]) -> Manifest:
    drivers = [{"name": driver, "nodeID": node, "allocatable": limit} for driver, limit in limits.items()]
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "CSINode",
        "metadata": {"name": node},
        "spec": {"drivers": drivers},
    }


def resource_slice(driver: str, node: str, devices: int) -> Manifest:
    """The devices of upstream's test driver on one node. Its claim templates select by these attributes."""
    return {
        "apiVersion": "resource.k8s.io/v1",
        "kind": "ResourceSlice",
        "metadata": {"name": f"{node}-{driver}"},
        "spec": {
            "driver": driver,
            "nodeName": node,
            "pool": {"name": node, "generation": 0, "resourceSliceCount": 1},
            "devices": [_device(index) for index in range(devices)],
        },
    }


def _device(index: int) -> Manifest:
    attributes = {
        "model": {"string": "A100"},
        "family": {"string": "GPU"},
        "driverVersion": {"version": "1.2.3"},
        "dra.example.com/numa": {"int": index},
    }
    return {"name": f"instance-{index}", "attributes": attributes, "capacity": {"memory": {"value": "1Gi"}}}
