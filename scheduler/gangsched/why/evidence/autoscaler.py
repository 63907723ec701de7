"""Whether a node will come for a waiting job, by what the cluster's own autoscaler has written.

This evidence gives each state:

- ``coming``: a ``TriggeredScaleUp`` or ``Nominated`` event; a pool whose target size exceeds its joined and suspended
  nodes; NodeClaims that are not initialized. The job keeps a cause that nodes cannot fix, such as ``quota``.
- ``at-limit``: the pool's target is its ``maxSize``; an event names a maximum, a limit of the cluster or a NodePool's
  limits. ``raise-pool-maximum`` is offered unless the limit is the cluster's.
- ``failing``: the status is ``Initializing``, or calls the cluster or the pool ``Unhealthy``; ``Backoff`` in the status
  or in an event; an event that calls a pool not ready; a NodeClaim that is not launched, or not ready after 15 minutes;
  a ProvisioningRequest with ``Provisioned=False`` or ``Failed=True``.
- ``no-pool-fits``: ``NotTriggerScaleUp`` or Karpenter's ``FailedScheduling``, for another reason.
- ``unseen``: the job has no pod that is marked ``Unschedulable``, or those pods fit one by one.

Each pod's newest event counts, unless cluster-autoscaler's status is at least as new. A status that is over 15 minutes
old is ignored, and so is a scale-up event of that age if there is no status.

A node's pool is inferred from a label whose key contains ``pool`` or ``group``, or else from the start of its name.
"""

from __future__ import annotations

from gangsched.host.pools.simulation import LOWEST_PRIORITY
from gangsched.manifests.dumps.autoscalers import REQUEST
from gangsched.manifests.dumps.common_fields import condition_of
from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import items_at, text_at
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.evidence.autoscaler_claims import POOL_LABEL, Launch, NodeClaims, quoted
from gangsched.why.evidence.autoscaler_demand import Demand
from gangsched.why.evidence.autoscaler_groups import NodeGroups, ScaleUp, short_name
from gangsched.why.model import Autoscaling, Cause
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Goal
from gangsched.why.state.nodes import shapes_of
from gangsched_framework.objects import Node

OF_ROOM = ("pod-too-large", "capacity", "fragmentation", "constraint", "topology")
"""The causes that new nodes may lift."""
_NO_NODE = "The autoscaler adds no node for it: "


class Autoscalers:
    """The evidence in one cluster, as it was read."""

    def __init__(self, given: Cluster) -> None:
        self.given, self._groups, self._claims = given, NodeGroups(given), NodeClaims(given)
        self._requests: dict[tuple[str, str], Raw] = {}  # the newest, by the namespace and name of its Workload
        requests = given.facts.manifests(REQUEST)
        for request in sorted(requests, key=lambda each: text_at(each, "metadata", "creationTimestamp")):
            for owner in items_at(request, "metadata", "ownerReferences"):
                self._requests[text_at(request, "metadata", "namespace"), text_at(owner, "name")] = request

    def pool_of(self, node: Node) -> str:
        """The name of the node's pool; '' if that is unknown."""
        group = self._groups.of_node(node)
        return node.labels.get(POOL_LABEL) or (short_name(group.name) if group else "")

    def verdict(self, goal: Goal, cause: Cause | None, workload: str = "") -> Autoscaling | None:
        """None if the evidence does not tell. ``workload`` is the key of a job of which the model has no pods."""
        demand = Demand(self.given, goal)
        workload = workload or next((workload_key(obj) for obj in (*goal.job.pods[:1], *goal.job.groups)), "")
        admission = self.given.facts.manifest(f"Workload/{workload}")
        request = self._requests.get(
            (text_at(admission, "metadata", "namespace"), text_at(admission, "metadata", "name"))
        )
        if request is not None and (failure := _failure_of(request)):
            return failure
        if not demand.visible:
            if any(demand.is_recent(event.time) for event in demand.events):
                return None  # it has seen the pods, and their conditions have changed since
            is_held = admission is not None and not condition_of(admission, "Admitted", "True")
            return None if request is not None else _unseen(self._why_invisible(demand, cause, by_kueue=is_held))
        if self._groups.by_name and not demand.events and all(pod.priority < LOWEST_PRIORITY for pod in demand.visible):
            return _unseen(f"by default it ignores pods with a priority below {LOWEST_PRIORITY}.")
        found = Launch(self._claims, demand).verdict() or ScaleUp(self._groups, demand).verdict()
        return found or self._unseen_as_gang(demand, cause)

    def _why_invisible(self, demand: Demand, cause: Cause | None, *, by_kueue: bool) -> str:
        goal = demand.goal
        pods = list(filter(has_server_uid, goal.pending))
        if by_kueue:
            return "Kueue holds the job, so the quota caps the pool."
        if cause in ("queue", *OF_ROOM) and not pods and any(group.phase == "Pending" for group in goal.job.groups):
            return (
                "Volcano's enqueue holds the job, so the autoscaler sees no pods of it."
                " If the job waits for nodes, drop the "
                "action enqueue, or grow the pool by hand."
            )
        if not pods:
            return "it sees only pods, and the job has none that waits."
        if any(pod.scheduling_gates for pod in pods):
            return "it does not see gated pods."
        if cause == "quorum":
            return "it does not see a gang without its quorum."
        return "it sees only pods that a scheduler has marked Unschedulable."

    def _unseen_as_gang(self, demand: Demand, cause: Cause | None) -> Autoscaling | None:
        """The autoscaler places the visible pods one by one, and finds room that the gang cannot use."""
        if demand.is_partly_hidden and demand.left and (demand.events or demand.seems_to_fit):
            pool = next(filter(None, (self.pool_of(node) for node, _ in demand.usable)), "")
            text = (
                "The autoscaler adds too few nodes, or none: Volcano marks the pods that fit as Schedulable, so the "
                "autoscaler puts the others on the same nodes. Grow the pool by hand."
            )
            return Autoscaling("unseen", pool, text)
        if cause in ("queue", "topology") and demand.seems_to_fit:
            return _unseen(
                "each pod would fit on its own, and the autoscaler does not know about queues or a gang's topology."
            )
        return None

    def idle_nodes(self, goal: Goal, pool: str) -> int:
        """How many nodes of the pool run no job, and would hold the gang's pods."""
        demand, nodes = Demand(self.given, goal), self.given.nodes
        if goal.group is None or len(shapes_of(demand.left)) != 1:
            return 0
        pod = demand.left[0]
        free, empty = nodes.slots(pod) * nodes.allowed(pod), nodes.slots(pod, empty=True)
        unused = (info.node for info, now, most in zip(nodes.infos, free, empty, strict=True) if 0 < now == most)
        return sum(self.pool_of(node) == pool for node in unused)


def _unseen(reason: str) -> Autoscaling:
    return Autoscaling("unseen", "", _NO_NODE + reason)


def _failure_of(request: Raw) -> Autoscaling | None:
    for name, bad in (("Failed", "True"), ("Provisioned", "False")):
        if condition := condition_of(request, name, bad):
            text = f"Its ProvisioningRequest {text_at(request, 'metadata', 'name')} gets no nodes: {quoted(condition)}"
            return Autoscaling("failing", "", text)
    return None
