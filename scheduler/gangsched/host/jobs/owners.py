"""Finds the workload that a pod or group belongs to."""

from __future__ import annotations

from attrs import evolve

from gangsched.manifests.workloads.built_in import BUILT_IN
from gangsched.manifests.workloads.cron_job import is_of_cron_job
from gangsched.manifests.workloads.daemon_set import NODE_OWNERS, DaemonSet
from gangsched.manifests.workloads.keys import workload_key
from gangsched_framework.objects import ClusterObject, Group, Pod

_PARENTS = {kind.child_kind: kind for kind in BUILT_IN if kind.child_kind}


def owner_keys(obj: ClusterObject) -> list[str]:
    """The keys of the workloads that own the object.

    These are its ``workload_key``, the parent workload if a label names one, and for a CronJob's pod its Job. Labels
    are used because a dump often lacks the owner in between.
    """
    if not isinstance(obj, Pod | Group) or obj.workload is None:
        return []
    kind, name = obj.workload
    keys = [workload_key(obj)]
    if (parent := _PARENTS.get(kind)) is not None and (parent_name := parent.parent_name(obj, name)):
        keys.append(f"{parent.name}/{obj.namespace}/{parent_name}")
    if is_of_cron_job(obj) and isinstance(obj, Pod) and obj.owner:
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
    return pod.owner is not None and pod.owner[0] in NODE_OWNERS


def node_of_daemon(pod: Pod) -> str:
    """The node that a DaemonSet's pod is bound or tied to. Any other pod gives ''."""
    if pod.workload is None or pod.workload[0] != DaemonSet.kind:
        return ""
    if pod.node_name or pod.spec.node_affinity is None:
        return pod.node_name
    fields = (each for term in pod.spec.node_affinity.required or () for each in term.match_fields)
    return next((each.values[0] for each in fields if each.operator == "In" and each.values), "")
