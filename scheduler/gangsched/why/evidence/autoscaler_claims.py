"""What Karpenter's events and NodeClaims say about the nodes for a job."""

from __future__ import annotations

import re
from functools import cached_property

from gangsched.manifests.dumps.autoscalers import NODE_CLAIM, NOMINATED, OF_CLUSTER_AUTOSCALER
from gangsched.manifests.dumps.common_fields import condition_of
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.manifests.workloads.keys import key_of
from gangsched.why.evidence.autoscaler_demand import Demand, Event
from gangsched.why.model import Autoscaling
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.nodes import broken_rules, requests_of
from gangsched.why.state.taints import is_passing
from gangsched.why.wording import counted, listed, per_unit
from gangsched_framework.equal_specs import with_shared_specs
from gangsched_framework.objects import Node, Pod, Taint
from gangsched_framework.quantity import UNIT, parse_quantity
from gangsched_framework.resources import PODS, Resources

POOL_LABEL = "karpenter.sh/nodepool"
# Older releases call a NodeClaim a machine, and a NodePool a provisioner.
_CLAIM, _NODE = re.compile(r"\b(?:nodeclaim|machine)/([\w.-]+)"), re.compile(r"\bnode/([\w.-]+)")
_AT_LIMIT = re.compile(
    r"(?:exceed limits|limits have been exhausted) for (?:nodepool|provisioner)"
    r'(?:(?::? "|,? \(?NodePool=| \()([\w.-]+))?'
)


def quoted(condition: Raw) -> str:
    return ": ".join(filter(None, (text_at(condition, "reason"), text_at(condition, "message"))))


class NodeClaims:
    """Karpenter's claims in one cluster."""

    def __init__(self, given: Cluster) -> None:
        self.by_name = {text_at(claim, "metadata", "name"): claim for claim in given.facts.manifests(NODE_CLAIM)}
        self.unfinished = {
            name: claim
            for name, claim in self.by_name.items()
            if not condition_of(claim, "Initialized", "True") and not dig(claim, "metadata", "deletionTimestamp")
        }

    def pool_of(self, name: str) -> str:
        """Karpenter names a claim after its NodePool."""
        return text_at(self.by_name.get(name), "metadata", "labels", POOL_LABEL) or name.rpartition("-")[0]


class Launch:
    """Karpenter's work for one job."""

    def __init__(self, claims: NodeClaims, demand: Demand) -> None:
        self._claims, self._demand = claims, demand
        events = [event for event in demand.events if event.reason not in OF_CLUSTER_AUTOSCALER]
        self._refusals = [event for event in events if event.reason != NOMINATED]
        self._nominations = [
            (claim[1], event)
            for event in events
            if event.reason == NOMINATED and (claim := _CLAIM.search(event.message))
        ]

    def verdict(self) -> Autoscaling | None:
        demand = self._demand
        failures = [(name, fault) for name, _ in self._nominations if (fault := self._fault(name))]
        if len(failures) + len(self._refusals) > demand.spare:
            return self._refusal() if self._refusals else self._failing(*failures[0])
        names = list(dict.fromkeys(self._coming))
        is_enough = len(self._coming) >= len(demand.left) or not demand.is_partly_hidden
        if names and is_enough:
            return self._launching(names)
        return None if demand.events else self._without_events()

    @cached_property
    def _coming(self) -> list[str]:
        """For each pod that is nominated to a node that is on its way, the claim of that node."""
        return [name for name, event in self._nominations if self._is_coming(name, event)]

    def _is_coming(self, name: str, event: Event) -> bool:
        if self._claims.by_name:
            return name in self._claims.unfinished and not self._fault(name)
        # Karpenter also nominates pods to nodes that are ready.
        node = self._demand.given.view.nodes.get(found[1]) if (found := _NODE.search(event.message)) else None
        return self._demand.is_recent(event.time) and (node is None or _is_starting(node))

    def _fault(self, name: str) -> str:
        """Why the claim brings no node, or ''."""
        if name not in self._claims.by_name:  # Karpenter deletes a claim for which the cloud has no capacity
            warnings = self._demand.given.facts.warnings(key_of(NODE_CLAIM, "", name))
            return next((text for text in warnings if text.startswith(("InsufficientCapacity", "NodeClassNot"))), "")
        if (claim := self._claims.unfinished.get(name)) is None:
            return ""
        launched = condition_of(claim, "Launched") or {}
        if launched.get("status", "True") != "True" and launched.get("reason") != "AwaitingReconciliation":
            return quoted(launched) or "it is not launched"
        if self._demand.is_overdue(text_at(claim, "metadata", "creationTimestamp")):
            steps = (condition_of(claim, step) or {} for step in ("Registered", "Initialized"))
            said = next((quoted(step) for step in steps if step.get("status") != "True"), "")
            return ": ".join(filter(None, ("its node is not ready after 15 minutes", said)))
        return ""

    def _launching(self, names: list[str]) -> Autoscaling:
        text = f"Karpenter is launching {counted(len(names), 'node')}: NodeClaim {listed(names)}."
        return Autoscaling("coming", self._claims.pool_of(names[0]), text, len(names))

    def _failing(self, name: str, fault: str) -> Autoscaling:
        return Autoscaling("failing", self._claims.pool_of(name), f"Karpenter's NodeClaim {name} fails: {fault}")

    def _refusal(self) -> Autoscaling:
        limit = next(filter(None, (_AT_LIMIT.search(event.message) for event in self._refusals)), None)
        if limit is None:
            return Autoscaling("no-pool-fits", "", f"Karpenter finds no NodePool for it: {self._refusals[0].message}")
        pool, coming = limit[1] or "", len(set(self._coming))
        text = f"{f'The NodePool {pool}' if pool else 'A NodePool'} has reached its limits."
        if coming:
            text += f" The job needs more than the {counted(coming, 'node')} on the way."
        elif not any(node.labels.get(POOL_LABEL) == pool for node, _ in self._demand.usable):
            # The rest of the message may be about the pool that the job is meant for.
            text += f" Karpenter checks limits before it tries the pod, so that pool may not suit it: {limit.string}"
        return Autoscaling("at-limit", pool, text, coming)

    def _without_events(self) -> Autoscaling | None:
        """The input has no events of the job, so look for unfinished claims that would hold its pods."""
        left = with_shared_specs(self._demand.left)
        claims = self._claims.unfinished.items() if len({pod.spec for pod in left}) == 1 else ()
        room = {name: slots for name, claim in claims if (slots := _slots(claim, left[0]))}
        sound = [name for name in room if not self._fault(name)]
        return self._launching(sound) if sound and sum(map(room.__getitem__, sound)) >= len(left) else None


def _is_starting(node: Node) -> bool:
    """Karpenter labels a node as initialized once it is ready and lists all the resources of its claim."""
    is_registered_only = "karpenter.sh/registered" in node.labels and "karpenter.sh/initialized" not in node.labels
    return is_registered_only or any(map(is_passing, node.taints))


def _slots(claim: Raw, pod: Pod) -> int:
    """How many such pods the claim's node will hold. Until it is launched, its size is unknown."""
    labels = dig(claim, "metadata", "labels")
    taints = (
        Taint(key=text_at(each, "key"), value=text_at(each, "value"), effect=text_at(each, "effect"))
        for each in items_at(claim, "spec", "taints")
    )
    node = Node(
        name="",
        uid="",
        allocatable=Resources(),
        labels=labels if isinstance(labels, dict) else {},
        taints=tuple(taints),
    )
    if any(broken_rules(pod.spec, node)):
        return 0
    try:
        return min(
            parse_quantity(text_at(claim, "status", "allocatable", name)).nano * per_unit(name) // UNIT // amount
            for name, amount in requests_of(pod.spec).items()
            if name != PODS
        )
    except ValueError:
        return 0
