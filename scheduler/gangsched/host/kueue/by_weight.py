"""The objects of ``--policy kueue`` when the user gives none: the queues share the cluster by weight."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from gangsched_framework.objects import Node
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY

_FLAVOR, _COHORT = "default", "cluster"


def objects_by_weight(weights: Mapping[str, int], nodes: Iterable[Node]) -> list[dict[str, Any]]:
    """One flavor, and a ClusterQueue and a LocalQueue per queue. The ClusterQueues borrow and reclaim in one cohort."""
    capacity: Counter[str] = Counter()
    for node in nodes:
        for name in (CPU, MEMORY, EPHEMERAL_STORAGE, *node.allocatable.scalars):
            capacity[name] += node.allocatable.get(name)
    parts = {name: _divided(amount, weights) for name, amount in sorted(capacity.items()) if amount}
    manifests = [_manifest("ResourceFlavor", _FLAVOR, {})]
    for queue in sorted(weights):
        quotas = [
            {"name": name, "nominalQuota": f"{part[queue]}m" if name == CPU else part[queue]}
            for name, part in parts.items()
        ]
        group = {"coveredResources": list(parts), "flavors": [{"name": _FLAVOR, "resources": quotas}]}
        spec = {
            "cohortName": _COHORT,
            "namespaceSelector": {},
            "preemption": {"reclaimWithinCohort": "Any"},
            "fairSharing": {"weight": weights[queue]},
            "resourceGroups": [group] if parts else [],
        }
        manifests += [_manifest("ClusterQueue", queue, spec), _manifest("LocalQueue", queue, {"clusterQueue": queue})]
    return manifests


def _divided(amount: int, weights: Mapping[str, int]) -> dict[str, int]:
    """Whole parts that add up to ``amount``. The largest remainders are rounded up."""
    total = sum(weights.values()) or 1
    parts = {name: amount * weight // total for name, weight in weights.items()}
    by_remainder = sorted(weights, key=lambda name: (-(amount * weights[name] % total), name))
    for name in by_remainder[: amount - sum(parts.values())]:
        parts[name] += 1
    return parts


def _manifest(kind: str, name: str, spec: dict[str, Any]) -> dict[str, Any]:
    return {"apiVersion": "kueue.x-k8s.io/v1beta2", "kind": kind, "metadata": {"name": name}, "spec": spec}
