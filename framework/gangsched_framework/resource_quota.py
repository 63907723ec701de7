"""What a pod uses of a ResourceQuota."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from attrs import evolve

from gangsched_framework.objects import Pod, ResourceQuota
from gangsched_framework.pod_requests import amounts_of_pod, containers_need
from gangsched_framework.pod_spec import LabelSelector, PodSpec, VolumeRequest
from gangsched_framework.quantity import UNIT
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS


def covers(quota: ResourceQuota, pod: Pod) -> bool:
    """Whether the pod counts against the quota. The pod is assumed to have no cross-namespace affinity."""
    if pod.namespace != quota.namespace or pod.terminal:
        return False
    if not quota.scopes:
        return True
    requested = pod.incoming.requested
    lifetime = "NotTerminating" if pod.spec.active_deadline is None else "Terminating"
    facts = {lifetime: "", "NotBestEffort" if requested.milli_cpu or requested.memory else "BestEffort": ""}
    if pod.priority_class_name:
        facts["PriorityClass"] = pod.priority_class_name
    return LabelSelector((), quota.scopes).matches(facts)


def used_with(quota: ResourceQuota, pods: Iterable[Pod]) -> Counter[str]:
    """What the quota controller would report while ``pods`` exist."""
    counted = quota_usage(pod for pod in pods if covers(quota, pod))
    if quota.used_elsewhere is None:
        return counted | Counter(quota.used)
    return counted + Counter(quota.used_elsewhere)


def quota_usage(pods: Iterable[Pod]) -> Counter[str]:
    """What the pods count for in a quota (PodUsageFunc)."""
    by_spec: dict[PodSpec, list[Pod]] = {}
    for pod in pods:
        by_spec.setdefault(pod.spec, []).append(pod)
    total: Counter[str] = Counter()
    for spec, alike in by_spec.items():
        usage = {PODS: UNIT, "count/pods": UNIT}
        for name, amount in amounts_of_pod(alike[0]).items():
            usage[f"requests.{name}"] = amount
            if "/" not in name:
                usage[name] = amount
        usage |= limit_usage(spec)
        total.update({name: amount * len(alike) for name, amount in usage.items()})
    return total


def claim_usage(requests: Iterable[VolumeRequest]) -> Counter[str]:
    """What PersistentVolumeClaims count for in a quota (pvcEvaluator.Usage)."""
    total: Counter[str] = Counter()
    for request in requests:
        usage = {"persistentvolumeclaims": UNIT, "requests.storage": request.size * UNIT}
        total.update({"count/persistentvolumeclaims": UNIT, **usage})
        if request.storage_class:
            total.update(
                {f"{request.storage_class}.storageclass.storage.k8s.io/{name}": n for name, n in usage.items()}
            )
    return total


def limit_usage(spec: PodSpec) -> dict[str, int]:
    """The limits of a pod's containers, under a quota's names."""
    both = (tuple(evolve(c, requests=c.limits) for c in each) for each in (spec.containers, spec.init_containers))
    limits = containers_need(PodSpec(next(both), next(both)))
    return {f"limits.{name}": limits[name] for name in (CPU, MEMORY, EPHEMERAL_STORAGE) if name in limits}
