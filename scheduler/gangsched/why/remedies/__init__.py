"""Candidate remedies. Each function yields what ``Prover`` returns: a proved remedy, or None for a failed one."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from gangsched.why.cluster import Cluster, Finding
from gangsched.why.model import Cause, Remedy
from gangsched.why.proof import Prover
from gangsched.why.remedies.edit_job import (
    add_members,
    align_priority,
    lower_minimum,
    relax_node_rules,
    relax_pod_rules,
    remove_gates,
    remove_topology,
    set_scheduler,
)
from gangsched.why.remedies.edit_nodes import add_nodes, uncordon
from gangsched.why.remedies.edit_queue import open_queue, raise_limit, raise_weight
from gangsched.why.remedies.wait import wait_for

MAX_REMEDIES = 3
_FOR_RESOURCES = (add_nodes, lower_minimum, wait_for)
_BY_CAUSE: Mapping[Cause | None, tuple[Callable[[Cluster, Finding, Prover], Iterator[Remedy | None]], ...]] = {
    "quorum": (add_members, lower_minimum),
    "gated": (remove_gates,),
    "no-scheduler": (set_scheduler,),
    "invalid": (align_priority,),
    "queue": (open_queue, raise_limit, raise_weight, lower_minimum, wait_for, add_nodes),
    "pod-too-large": (add_nodes, lower_minimum),
    "capacity": _FOR_RESOURCES,
    "fragmentation": _FOR_RESOURCES,
    "constraint": (uncordon, relax_node_rules, relax_pod_rules, *_FOR_RESOURCES),
    "topology": (*_FOR_RESOURCES, remove_topology),
}


def find_remedies(cluster: Cluster, finding: Finding, prover: Prover) -> tuple[Remedy, ...]:
    """The first candidate that works of each kind that suits the cause."""
    found: list[Remedy] = []
    for candidates in _BY_CAUSE.get(finding.cause, ()):
        for remedy in candidates(cluster, finding, prover):
            found += [remedy] if remedy else []
            if len(found) == MAX_REMEDIES or prover.exhausted:
                return tuple(found)
            if remedy:
                break
    return tuple(found)
