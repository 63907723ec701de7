"""The doubts that come from comparing the queues with the nodes."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from gangsched.manifests.kueue.objects import Cohort
from gangsched.queue_check.problems import Problem, problem
from gangsched.queue_check.queue_set import QueueSet, cluster_key
from gangsched_framework.objects import Node, Queue
from gangsched_framework.quantity import MILLI, UNIT
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY, PODS

_FAR_ABOVE = 2
"""A quota is far above the nodes if it is more than this many times what they have."""
_ON_EVERY_NODE = (CPU, MEMORY, EPHEMERAL_STORAGE, PODS)
"""A real node has these, even if the input does not say how much."""


def doubts(queues: QueueSet, nodes: Sequence[Node]) -> Iterator[Problem]:
    catalog = queues.catalog
    nodes_of = {name: _matching(nodes, flavor.node_labels) for name, flavor in catalog.flavors.items()}
    for name, matching in nodes_of.items():
        if not matching:
            labels = ", ".join(f"{key}={value}" for key, value in catalog.flavors[name].node_labels.items())
            yield problem("doubt", cluster_key("ResourceFlavor", name), f"has nodeLabels that no node has: {labels}")
    for kind, owners in (("ClusterQueue", catalog.cluster_queues), ("Cohort", catalog.cohorts)):
        for owner in owners.values():
            for text in _of_kueue_quotas(owner, nodes, nodes_of):
                yield problem("doubt", cluster_key(kind, owner.name), text)
    for queue in queues.volcano.values():
        yield from (problem("doubt", cluster_key("Queue", queue.name), text) for text in _of_volcano(queue, nodes))


def _matching(nodes: Sequence[Node], labels: Mapping[str, str]) -> list[Node]:
    return [node for node in nodes if labels.items() <= node.labels.items()]


def _total(nodes: Sequence[Node], resource: str) -> int:
    return sum(node.allocatable.get(resource) for node in nodes)


def _is_unknown(resource: str, nodes: Sequence[Node]) -> bool:
    return resource not in _ON_EVERY_NODE and not any(node.allocatable.get(resource) for node in nodes)


def _of_kueue_quotas(owner: Cohort, nodes: Sequence[Node], nodes_of: Mapping[str, Sequence[Node]]) -> Iterator[str]:
    for (flavor, resource), quota in owner.quotas.items():
        if _is_unknown(resource, nodes):
            yield f"has a quota for {resource}, which no node has"
        elif times := _times_above(quota.nominal, _total(nodes_of.get(flavor, ()), resource)):
            yield f"has a nominalQuota of {resource} that is {times} times what the nodes of flavor {flavor} have"


def _of_volcano(queue: Queue, nodes: Sequence[Node]) -> Iterator[str]:
    amounts = {"guarantee": queue.guarantee, "deserved": queue.deserved, "capability": queue.capability}
    for field, by_resource in amounts.items():
        for resource, nano in (by_resource or {}).items():
            amount, total = nano // (MILLI if resource == CPU else UNIT), _total(nodes, resource)
            if _is_unknown(resource, nodes):
                yield f"has a quota for {resource}, which no node has"
            elif times := _times_above(amount, total):
                yield f"has {resource} in spec.{field} that is {times} times what the nodes have"
            elif field == "guarantee" and 0 < total < amount:
                yield f"has a guarantee of more {resource} than the nodes have"


def _times_above(amount: int, total: int) -> str:
    """How many times the total the amount is, or '' unless it is far above."""
    return f"{amount / total:,.1f}".removesuffix(".0") if 0 < total * _FAR_ABOVE < amount else ""
