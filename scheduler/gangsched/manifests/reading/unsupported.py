"""Pod fields that affect scheduling in a real cluster but are not modelled here. Each gets a warning."""

from __future__ import annotations

from gangsched.manifests.reading.fields import Raw

_VOLUMES = ("awsElasticBlockStore", "azureDisk", "cinder", "gcePersistentDisk", "portworxVolume")


def consequence(path: str) -> str:
    """The warning for a pod that has the unsupported field at ``path``."""
    if path.startswith("volumes"):
        return f"spec.{path}: in-tree volumes do not count towards CSI attach limits"
    if path == "runtimeClassName":
        return "spec.runtimeClassName: the RuntimeClass is not given, so no overhead is added to the pod's requests"
    return f"spec.{path}: the field is not modelled, so it has no effect here"


def unsupported_fields(spec: Raw) -> tuple[str, ...]:
    """The paths of the unsupported fields in a pod spec, in a fixed order and without list indexes."""
    sources = {name for volume in spec.get("volumes") or () for name in volume if volume[name] is not None}
    paths = [f"volumes[].{name}" for name in _VOLUMES if name in sources]
    owners = (*(spec.get("containers") or ()), *(spec.get("initContainers") or ()))
    if any(container.get("restartPolicyRules") for container in owners):
        paths.append("containers[].restartPolicyRules")
    if spec.get("hostUsers") is False and spec.get("hostNetwork"):
        paths.append("hostUsers")  # together they need a node feature
    return tuple(paths)
