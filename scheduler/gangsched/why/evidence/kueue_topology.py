"""Words why a Workload has no place in its Topology."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from gangsched.documents.errors import printable
from gangsched.host.kueue.flavors import with_flavors
from gangsched.host.kueue.topology.domains import is_usable
from gangsched.host.kueue.topology.placing import Ask
from gangsched.host.kueue.topology.waiting import Unplaced
from gangsched.manifests.kueue.topology import HOSTNAME
from gangsched.why.state.nodes import broken_rules
from gangsched.why.wording import counted, listed
from gangsched_framework.objects import Node, PodSpec


def unplaced_text(unplaced: Unplaced, nodes: Iterable[Node]) -> str:
    """A clause on the level, the best domain, what fits there and who is in the way. ``nodes`` are all nodes."""
    ask = unplaced.ask
    if ask is None or unplaced.refusal:
        return unplaced.refusal
    clauses = [_room_text(unplaced, ask)]
    if holders := listed(each.name for each in unplaced.holders):
        clauses.append(f"capacity there is held by {holders}")
    if others := listed(f"pod/{pod.key}" for pod in unplaced.other_pods):
        clauses.append(f"pods that Kueue has not placed use capacity there: {others}")
    spec = with_flavors(ask.pod_set.spec, [ask.flavor])
    of_flavor = (node for node in nodes if ask.flavor.node_labels.items() <= node.labels.items())
    if reasons := Counter(filter(None, (_why_unusable(node, ask, spec) for node in of_flavor))):
        counts = (f"{counted(count, 'node')} by {reason}" for reason, count in reasons.most_common())
        clauses.append(f"ruled out: {listed(counts)}")
    return "; ".join(clauses)


def _room_text(unplaced: Unplaced, ask: Ask) -> str:
    fitting = f"{unplaced.fitting:,} of {counted(ask.count, 'pod')}"
    if ask.pod_set.role:
        fitting += f" of {printable(ask.pod_set.role)}"
    if ask.leader is not None:
        fitting += " beside their leader"
    elif ask.request.slices:
        label, size = ask.request.slices[0]
        fitting += f" in slices of {size:,} within one {label}"
    if unplaced.is_final:
        fitting += ", even if all other jobs end"
    if not unplaced.domain:
        return f"the nodes of flavor {ask.flavor.name} have free capacity for {fitting}"
    best = printable("/".join(value for _, value in unplaced.domain))
    return f"it requires one {ask.request.level}, and the best one, {best}, has free capacity for {fitting}"


def _why_unusable(node: Node, ask: Ask, spec: PodSpec) -> str:
    if label := next((label for label in ask.flavor.levels if label not in node.labels), ""):
        return f"the lack of the label {label}"
    if not is_usable(node):
        return "a cordon" if node.unschedulable else "not being Ready"
    if ask.flavor.levels[-1] != HOSTNAME:
        return ""  # Kueue adds such nodes up, and checks no rule of the pods
    return next((rule.text for _, rule in broken_rules(spec, node)), "")
