"""The objects of Kueue's policies when the user gives none.

The queues share the cluster by weight. Under ``kueue-topology``, a Topology has the levels that jobs ask for.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from attrs import evolve

from gangsched.manifests.kueue.objects import ClusterQueue, Quota, read_cluster_queue
from gangsched.manifests.kueue.topology import HOSTNAME
from gangsched_framework.objects import Node
from gangsched_framework.quantity import UNIT
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY

FLAVOR, TOPOLOGY, _COHORT = "default", "default", "cluster"


def objects_by_weight(weights: Mapping[str, int], nodes: Iterable[Node], topology: str = "") -> list[dict[str, Any]]:
    """One flavor, and a ClusterQueue and a LocalQueue per queue. The ClusterQueues borrow and reclaim in one cohort."""
    manifests = [_manifest("ResourceFlavor", FLAVOR, {"topologyName": topology} if topology else {})]
    for queue, quotas in _quotas(weights, nodes).items():
        manifests.append(_manifest("ClusterQueue", queue, _queue_spec(weights[queue], quotas)))
        manifests.append(_manifest("LocalQueue", queue, {"clusterQueue": queue}))
    return manifests


def levels_of(labels: Iterable[str], nodes: Collection[Node]) -> tuple[str, ...]:
    """The labels that some node has, with the fewest domains first, and then the hostname."""
    domains = {label: len({node.labels[label] for node in nodes if label in node.labels}) for label in labels}
    above_hosts = (label for label, count in domains.items() if count and label != HOSTNAME)
    return (*sorted(above_hosts, key=lambda label: (domains[label], label)), HOSTNAME)


def topology_manifest(name: str, levels: Sequence[str]) -> dict[str, Any]:
    return _manifest("Topology", name, {"levels": [{"nodeLabel": label} for label in levels]})


def queues_by_weight(weights: Mapping[str, int], nodes: Iterable[Node]) -> list[ClusterQueue]:
    """The ClusterQueues of ``objects_by_weight``, as read.

    Each new queue changes the quotas of all. They differ in little else, so only one manifest is parsed.
    """
    quotas = _quotas(weights, nodes)
    first = read_cluster_queue("", _queue_spec(1, next(iter(quotas.values()), {})))
    return [
        evolve(
            first,
            name=queue,
            weight=weights[queue] * UNIT,
            quotas={(FLAVOR, resource): Quota(amount, None, None) for resource, amount in own.items()},
        )
        for queue, own in quotas.items()
    ]


def _quotas(weights: Mapping[str, int], nodes: Iterable[Node]) -> dict[str, dict[str, int]]:
    """By queue, in name order: its part of each resource."""
    capacity: Counter[str] = Counter()
    for node in nodes:
        for name in (CPU, MEMORY, EPHEMERAL_STORAGE, *node.allocatable.scalars):
            capacity[name] += node.allocatable.get(name)
    parts = {name: _divided(amount, weights) for name, amount in sorted(capacity.items()) if amount}
    return {queue: {name: part[queue] for name, part in parts.items()} for queue in sorted(weights)}


def _queue_spec(weight: int, quotas: Mapping[str, int]) -> dict[str, Any]:
    resources = [{"name": name, "nominalQuota": f"{part}m" if name == CPU else part} for name, part in quotas.items()]
    group = {"coveredResources": list(quotas), "flavors": [{"name": FLAVOR, "resources": resources}]}
    return {
        "cohortName": _COHORT,
        "namespaceSelector": {},
        "preemption": {"reclaimWithinCohort": "Any"},
        "fairSharing": {"weight": weight},
        "resourceGroups": [group] if quotas else [],
    }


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
