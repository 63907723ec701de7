"""The name of a kind in a key ``Kind/namespace/name``.

That is the kind itself, except for Volcano's Job, which would collide with the Job of Kubernetes. A pod or group names
its owner without the API group, so other signs tell the two apart.
"""

from __future__ import annotations

from gangsched_framework.job_rules import VOLCANO_JOB_NAME
from gangsched_framework.objects import Group, Pod
from gangsched_framework.state.readiness import VOLCANO_GROUP_API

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


def _is_of_volcano_job(obj: Pod | Group, job: str) -> bool:
    """Volcano names the group of its own Job ``JOB-UID``, and that of a batch Job ``podgroup-UID``."""
    if VOLCANO_JOB_NAME in obj.labels:
        return True
    if isinstance(obj, Pod):
        return False
    return bool(obj.min_task_member) or (obj.api_group == VOLCANO_GROUP_API and obj.name.startswith(f"{job}-"))
