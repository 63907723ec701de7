"""The doubts that come from comparing the queues with the nodes.

Pools count at their ``max``.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import reduce

from gangsched.manifests.kueue.objects import Cohort
from gangsched.manifests.kueue.topology import HOSTNAME
from gangsched.queue_check.problems import Problem, problem
from gangsched.queue_check.queue_set import QueueSet, cluster_key
from gangsched_framework.objects import Node, Queue
from gangsched_framework.policies import NODE_GROUP
from gangsched_framework.quantity import MILLI, UNIT
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, NOTHING, PODS, Resources

_FAR_ABOVE = 2
"""A quota is far above the nodes if it is more than this many times what they have."""
_ON_EVERY_NODE = (CPU, MEMORY, EPHEMERAL_STORAGE, PODS)
"""A real node has these, even if the input does not say how much."""


def doubts(queues: QueueSet, nodes: Sequence[Node]) -> Iterator[Problem]:
    catalog, of_cluster = queues.catalog, _total(nodes)
    of_flavors: dict[str, Resources] = {}
    for name, flavor in catalog.flavors.items():
        matching = [node for node in nodes if flavor.node_labels.items() <= node.labels.items()]
        of_flavors[name] = _total(matching)
        if not matching:
            labels = ", ".join(f"{key}={value}" for key, value in flavor.node_labels.items())
            yield problem("doubt", cluster_key("ResourceFlavor", name), f"has nodeLabels that no node has: {labels}")
        for level in flavor.levels if matching else ():
            if level != HOSTNAME and not any(level in node.labels for node in matching):
                text = f"has the level {level}, a label that no node of flavor {name} has"
                yield problem("doubt", cluster_key("Topology", flavor.topology), text)
    for kind, owners in (("ClusterQueue", catalog.cluster_queues), ("Cohort", catalog.cohorts)):
        for owner in owners.values():
            for text in _of_kueue_quotas(owner, of_cluster, of_flavors):
                yield problem("doubt", cluster_key(kind, owner.name), text)
    yield from _of_managed_resources(queues, of_cluster)
    for queue in queues.volcano.values():
        for text in (*_of_volcano_quotas(queue, of_cluster), *_of_node_groups(queue, nodes)):
            yield problem("doubt", cluster_key("Queue", queue.name), text)


def _total(nodes: Sequence[Node]) -> Resources:
    return reduce(Resources.plus, (node.allocatable for node in nodes), NOTHING)


def _is_unknown(resource: str, of_cluster: Resources) -> bool:
    return resource not in _ON_EVERY_NODE and not of_cluster.get(resource)


def _of_managed_resources(queues: QueueSet, of_cluster: Resources) -> Iterator[Problem]:
    for key, spec in queues.of_kind("ProvisioningRequestConfig"):
        for resource in spec.get("managedResources") or ():
            if _is_unknown(resource, of_cluster):
                yield problem("doubt", key, f"manages {resource}, which no node has")


def _of_kueue_quotas(owner: Cohort, of_cluster: Resources, of_flavors: Mapping[str, Resources]) -> Iterator[str]:
    for (flavor, resource), quota in owner.quotas.items():
        if _is_unknown(resource, of_cluster):
            yield f"has a quota for {resource}, which no node has"
        elif times := _times_above(quota.nominal, of_flavors.get(flavor, NOTHING).get(resource)):
            yield f"has a nominalQuota of {resource} that is {times} times what the nodes of flavor {flavor} have"


def _of_volcano_quotas(queue: Queue, of_cluster: Resources) -> Iterator[str]:
    amounts = {"guarantee": queue.guarantee, "deserved": queue.deserved, "capability": queue.capability}
    for field, by_resource in amounts.items():
        for resource, nano in (by_resource or {}).items():
            amount, total = nano // (MILLI if resource == CPU else UNIT), of_cluster.get(resource)
            if _is_unknown(resource, of_cluster):
                yield f"has a quota for {resource}, which no node has"
            elif times := _times_above(amount, total):
                yield f"has a spec.{field} of {resource} that is {times} times what the nodes have"
            elif field == "guarantee" and 0 < total < amount:
                yield f"has a guarantee of more {resource} than the nodes have"


def _of_node_groups(queue: Queue, nodes: Sequence[Node]) -> Iterator[str]:
    for group in queue.affinity.required if queue.affinity else ():
        if not any(node.labels.get(NODE_GROUP) == group for node in nodes):
            yield f"requires the node group {group}, which no node is in"


def _times_above(amount: int, total: int) -> str:
    """Return the ratio ``amount / total`` as text, such as ``2.5``, if ``amount`` is more than twice ``total``.

    Return '' otherwise, and also if ``total`` is 0.
    """
    return f"{amount / total:,.1f}".removesuffix(".0") if 0 < total * _FAR_ABOVE < amount else ""
