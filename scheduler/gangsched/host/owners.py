"""Finds the workload that a pod or group belongs to."""

from __future__ import annotations

from attrs import evolve

from gangsched.manifests.groups import VOLCANO_API
from gangsched.manifests.workloads.deployment import HASH_LABEL
from gangsched_framework.job_rules import VOLCANO_JOB_NAME
from gangsched_framework.objects import ClusterObject, Group, Pod

_PARENT_LABELS = {
    "Job": ("JobSet", "jobset.sigs.k8s.io/jobset-name"),
    "StatefulSet": ("LeaderWorkerSet", "leaderworkerset.sigs.k8s.io/name"),
}


def expansion_key(obj: Pod | Group) -> str:
    """The ``Expansion.key`` of the object's workload, or ''."""
    if obj.workload is None:
        return ""
    kind, name = obj.workload
    if kind == "Job" and _is_of_volcano_job(obj, name):
        kind = "VolcanoJob"
    return f"{kind}/{obj.namespace}/{name}"


def _is_of_volcano_job(obj: Pod | Group, job: str) -> bool:
    """Volcano names the group of its own Job ``JOB-UID``, and that of a batch Job ``podgroup-UID``."""
    if isinstance(obj, Pod):
        return VOLCANO_JOB_NAME in obj.labels
    return bool(obj.min_task_member) or (obj.api_group == VOLCANO_API and obj.name.startswith(f"{job}-"))


def owner_keys(obj: ClusterObject) -> list[str]:
    """The keys of the workloads that own the object.

    These are its ``expansion_key``, the parent workload if a label names one, and for a CronJob's pod its Job. Labels
    are used because a dump often lacks the owner in between.
    """
    if not isinstance(obj, Pod | Group) or obj.workload is None:
        return []
    kind, name = obj.workload
    parent_kind, label = _PARENT_LABELS.get(kind, ("", ""))
    parent = obj.labels.get(label)
    if kind == "ReplicaSet" and name.rpartition("-")[2] == obj.labels.get(HASH_LABEL):
        parent_kind, parent = "Deployment", name.rpartition("-")[0]
    keys = [expansion_key(obj), *([f"{parent_kind}/{obj.namespace}/{parent}"] if parent else [])]
    if kind == "CronJob" and isinstance(obj, Pod) and obj.owner:
        keys.append(f"{obj.owner[0]}/{obj.namespace}/{obj.owner[1]}")
    return keys


def owner_chain(pod: Pod) -> list[str]:
    """The keys of the workloads whose rules may decide about the pod, from the highest down to its own controller."""
    keys = owner_keys(pod)[::-1]
    if keys and pod.owner not in (None, pod.workload):
        keys += owner_keys(evolve(pod, workload=pod.owner))[::-1]
    return list(dict.fromkeys(keys))


def top_owner_key(pod: Pod) -> str:
    """The first key of ``owner_chain``, or ''."""
    return "".join(owner_keys(pod)[-1:])


def belongs_to_node(pod: Pod) -> bool:
    """A DaemonSet's pod, or the mirror of a static pod: it neither ends nor moves."""
    return pod.owner is not None and pod.owner[0] in ("DaemonSet", "Node")


def node_of_daemon(pod: Pod) -> str:
    """The node that a DaemonSet's pod is bound or tied to. Any other pod gives ''."""
    if pod.workload is None or pod.workload[0] != "DaemonSet":
        return ""
    if pod.node_name or pod.spec.node_affinity is None:
        return pod.node_name
    fields = (each for term in pod.spec.node_affinity.required or () for each in term.match_fields)
    return next((each.values[0] for each in fields if each.operator == "In" and each.values), "")
