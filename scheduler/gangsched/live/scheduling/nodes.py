"""Which nodes this scheduler uses, and when a node can no longer take the pods that were placed on it."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence

from attrs import evolve

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.manifests.reading.names import LABEL_VALUE, require_qualified
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import Node, Pod
from gangsched_framework.pod_spec import NodeAffinity, NodeSelectorTerm, PodSpec, Requirement
from gangsched_framework.resources import Resources

_TERM = re.compile(r"!\s*([\w./-]+)|([\w./-]+)(?:\s*(==?|!=)\s*([\w.-]*)|\s+(in|notin)\s*\(([^()]+)\))?")
_OPERATORS = {"=": "In", "==": "In", "in": "In", "!=": "NotIn", "notin": "NotIn"}


def parse_selector(text: str) -> tuple[Requirement, ...]:
    """A label selector as ``kubectl -l`` takes it."""
    requirements = []
    for term in re.split(r",(?![^(]*\))", text):
        match = _TERM.fullmatch(term.strip())
        if match is None:
            raise GangschedError(f'--node-selector: "{term}" is not a term such as pool=gpu, !spot or "zone in (a,b)"')
        absent, key, sign, value, word, listed = match.groups()
        values = (value,) if sign else tuple(map(str.strip, listed.split(","))) if word else ()
        require_qualified(absent or key, "--node-selector")
        for each in values:
            LABEL_VALUE.require(each, "--node-selector")
        operator = "DoesNotExist" if absent else _OPERATORS.get(sign or word, "Exists")
        requirements.append(Requirement(absent or key, operator, values))
    return tuple(requirements)


def is_selected(node: Node, selector: Sequence[Requirement]) -> bool:
    def holds(line: Requirement) -> bool:
        found = node.labels.get(line.key) in line.values if line.values else line.key in node.labels
        return found == (line.operator in ("In", "Exists"))

    return all(map(holds, selector))


def sharing_warnings(objects: Collection[object], selector: Sequence[Requirement], scheduler: str) -> Iterator[str]:
    """Warn if other schedulers can also use our nodes.

    Only a permanent taint keeps kube-scheduler's pods off a node, and only if they do not tolerate it.
    """
    own = [node for node in objects if isinstance(node, Node) and is_selected(node, selector)]
    if selector and not own:
        yield "no node matches --node-selector, so no pod can be bound"
    shared = [
        node.name
        for node in own
        if all(each.effect == "PreferNoSchedule" or each.key.startswith("node.kubernetes.io/") for each in node.taints)
    ]
    if shared:
        yield (
            f"{len(shared)} of {len(own)} nodes, such as {shared[0]}, have no taint and are shared with other "
            "schedulers, which can allocate the same capacity twice;"
            " taint dedicated nodes and name them with --node-selector"
        )
    tainted = {node.name for node in own}.difference(shared)
    for pod in objects:
        if isinstance(pod, Pod) and pod.node_name in tainted and pod.scheduler_name != scheduler and not pod.terminal:
            # Every node has DaemonSet and static pods.
            if not belongs_to_node(pod):
                yield (
                    f"node {pod.node_name} is shared in spite of its taint, as pod {pod.key} of {pod.scheduler_name} "
                    "runs there; two schedulers can allocate the same capacity twice, so use a taint of your own"
                )
                return


def loss(old: Node, new: Node | None) -> str | None:
    """Why placements on a node are no longer valid after it changed from ``old`` to ``new``. None if they still are."""
    if new is None:
        return f"node {old.name} was deleted"
    if new.unschedulable and not old.unschedulable:
        return f"node {old.name} was cordoned"
    if any(taint.effect != "PreferNoSchedule" and taint not in old.taints for taint in new.taints):
        return f"node {old.name} got a taint"
    if old.labels != new.labels or negative(new.allocatable.plus(old.allocatable, -1)):
        return f"node {old.name} changed its labels or lost resources"
    return None


def kept_off(spec: PodSpec, nodes: Collection[str]) -> PodSpec:
    """The spec with a node affinity that also rules out these nodes."""
    elsewhere = tuple(Requirement("metadata.name", "NotIn", (name,)) for name in sorted(nodes))
    affinity = spec.node_affinity or NodeAffinity()
    if affinity.required is None:
        terms = [NodeSelectorTerm(match_fields=elsewhere)]
    else:  # drop empty terms: they match no node, but would match some after the addition below
        usable = (term for term in affinity.required if term.match_expressions or term.match_fields)
        terms = [evolve(term, match_fields=(*term.match_fields, *elsewhere)) for term in usable]
    return evolve(spec, node_affinity=evolve(affinity, required=tuple(terms)))


def negative(amounts: Resources) -> list[str]:
    return [name for name in ("cpu", "memory", "ephemeral-storage", "pods", *amounts.scalars) if amounts.get(name) < 0]
