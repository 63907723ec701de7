"""Keys of the form ``Kind/namespace/name``.

A key starts with the kind itself, except for Volcano's Job, which would collide with the Job of Kubernetes. A pod or
group names its owner without the API group, so other signs tell the two apart.
"""

from __future__ import annotations

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched_framework.job_rules import VOLCANO_JOB_NAME
from gangsched_framework.objects import VOLCANO_GROUP_API, Group, Pod

JOB, VOLCANO_JOB = "Job", "VolcanoJob"
VOLCANO_JOB_GROUP = "batch.volcano.sh"


def kind_name(api_version: str, kind: str) -> str:
    return VOLCANO_JOB if kind == JOB and api_version.startswith(f"{VOLCANO_JOB_GROUP}/") else kind


def real_kind(name: str) -> str:
    """The ``kind`` of a manifest whose key starts with ``name``."""
    return JOB if name == VOLCANO_JOB else name


def labels_from_owner(api_version: str, kind: str, name: str) -> dict[str, str]:
    """The label that tells a Volcano Job's pod or group from a batch Job's. One that is written by hand may lack it."""
    return {VOLCANO_JOB_NAME: name} if kind_name(api_version, kind) == VOLCANO_JOB else {}


def owner_key(obj: Pod | Group, owner: tuple[str, str]) -> str:
    """The key of ``owner``, which is the object's controller or workload."""
    kind, name = owner
    if kind == JOB and _is_of_volcano_job(obj, name):
        kind = VOLCANO_JOB
    return f"{kind}/{obj.namespace}/{name}"


def key_of(kind: str, namespace: str, name: str) -> str:
    return f"{kind}/{namespace or 'default'}/{name}"


def key_of_manifest(manifest: Raw) -> str:
    meta = dig(manifest, "metadata")
    kind = kind_name(str(manifest.get("apiVersion")), str(manifest.get("kind")))
    return key_of(kind, text_at(meta, "namespace"), text_at(meta, "name"))


def workload_key(obj: Pod | Group) -> str:
    """The key of the workload that the object belongs to, or ''."""
    return owner_key(obj, obj.workload) if obj.workload else ""


def keys_of(obj: Pod | Group) -> list[str]:
    """The keys of the object, its controller and its workload."""
    names = ((type(obj).__name__, obj.name), obj.owner if isinstance(obj, Pod) else None, obj.workload)
    return [owner_key(obj, each) for each in names if each]


def _is_of_volcano_job(obj: Pod | Group, job: str) -> bool:
    """Volcano names the group of its own Job ``JOB-UID``, and that of a batch Job ``podgroup-UID``."""
    if VOLCANO_JOB_NAME in obj.labels:
        return True
    if isinstance(obj, Pod):
        return False
    return bool(obj.min_task_member) or (obj.api_group == VOLCANO_GROUP_API and obj.name.startswith(f"{job}-"))
