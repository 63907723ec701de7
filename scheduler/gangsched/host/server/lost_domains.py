"""Warns if an outage takes a domain out of a hard topology spread.

A cluster keeps a failed Node, so its empty domain still counts. The schedulers here do not see a node that is down.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import cache

from gangsched.documents.errors import printable
from gangsched.host.daemon_sets import matches_node
from gangsched.host.jobs.index import JobIndex, counts_tainted_nodes
from gangsched.manifests.reading.context import Context
from gangsched_framework.objects import Node, Pod
from gangsched_framework.pod_spec import TopologySpreadConstraint

_SUBJECT = "field lost domain"


def warn_of_lost_domain(context: Context, jobs: JobIndex, failed: Node, down: Collection[Node]) -> None:
    """Warn once if ``failed`` was the last node of a domain that a hard spread counts. ``down`` includes that node."""
    if _SUBJECT in context._warned:
        return
    running = jobs.core.world.nodes.values()

    @cache
    def neighbours(key: str) -> list[Node]:
        return [node for node in running if node.labels.get(key) == failed.labels[key]]

    for pod in jobs.samples_with_hard_spread():
        for spread in pod.spec.topology_spread_constraints:
            if not (counts_tainted_nodes(spread) and _counts(pod, spread, failed)):
                continue
            if any(_counts(pod, spread, node) for node in neighbours(spread.topology_key)):
                continue
            left = _domains(pod, spread, running)
            # With fewer domains than minDomains, the scheduler already assumes an empty one.
            if len(left) >= (spread.min_domains or 1):
                domains = left | _domains(pod, spread, down)
                context.where, context.label = "", printable(jobs.workload_name_of(pod))
                context.warn_once(_SUBJECT, _warning(spread.topology_key, failed, len(domains)))
                return


def _counts(pod: Pod, spread: TopologySpreadConstraint, node: Node) -> bool:
    """Return whether the node belongs to a domain of the pod's spread."""
    if spread.topology_key not in node.labels:
        return False
    return spread.node_affinity_policy == "Ignore" or matches_node(pod.spec, node)


def _domains(pod: Pod, spread: TopologySpreadConstraint, nodes: Iterable[Node]) -> set[str]:
    return {node.labels[spread.topology_key] for node in nodes if _counts(pod, spread, node)}


def _warning(key: str, failed: Node, domains: int) -> str:
    domain = printable(f"{key}={failed.labels[key]}")
    return (
        f"an outage takes the last node of {domain}, so its topology spread no longer counts that domain; a cluster "
        "keeps the failed Node, and would keep the replacements that exceed maxSkew waiting until the repair; "
        f"to replay that, give the spread minDomains: {domains}"
    )
