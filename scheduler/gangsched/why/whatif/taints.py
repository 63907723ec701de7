"""Finds the pods that a node's new NoExecute taint evicts, at once or after their ``tolerationSeconds``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched.engine.inspection import Inspector
from gangsched.host.owners import belongs_to_node, owner_chain
from gangsched.manifests.dumps.facts import items_at
from gangsched.manifests.objects.templates import toleration
from gangsched.manifests.workloads.editing import templates_in
from gangsched.why.model import Simulator
from gangsched.why.wording import listed
from gangsched_framework.objects import Node, Pod, Taint
from gangsched_plugins.common.tolerations import tolerated

_TOLERATED_FOR_MINUTES = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
"""The API server lets a pod tolerate these taints for five minutes, unless it tolerates them already."""


def new_taints(old_nodes: Mapping[str, Node], engine: Simulator) -> Iterator[tuple[str, Taint]]:
    """Yield each NoExecute taint that a node has in the engine but not in ``old_nodes``, with the node's name."""
    for name, node in Inspector(engine.core).nodes.items():
        if (old := old_nodes.get(name)) is not None:
            yield from ((name, each) for each in node.taints if each.effect == "NoExecute" and each not in old.taints)


def must_leave(engine: Simulator, taint: Taint, pod: Pod) -> bool | None:
    """Whether this taint evicts the pod. Return None if the pod tolerates it for an unknown time."""
    if pod.deleting or belongs_to_node(pod):
        return False
    # Kubernetes heeds only the first toleration that matches.
    first = next((each for each in pod.spec.tolerations if tolerated(taint, (each,))), None)
    if first is None:
        return True
    if first.effect != "NoExecute":  # no other may have tolerationSeconds
        return False
    # A pod's spec does not keep the seconds, but the manifest of its workload does.
    for manifest in filter(None, map(engine.api_server.workloads.manifest, owner_chain(pod))):
        for template in templates_in(manifest):
            for written in items_at(template, "spec", "tolerations"):
                if toleration(written) == first:
                    return written.get("tolerationSeconds") is not None
    return True if first.key in _TOLERATED_FOR_MINUTES else None


def untimed_tolerations(unchanged: Simulator, changed: Simulator) -> Iterator[str]:
    """Yield a sentence for ``Not judged`` about the pods that tolerate a new taint for an unknown time."""
    pods = [
        f"pod/{pod.key}"
        for name, taint in new_taints(Inspector(unchanged.core).nodes, changed)
        for pod in changed.api_server.jobs.by_node().pods(name)
        if must_leave(changed, taint, pod) is None
    ]
    if pods:
        yield f"any tolerationSeconds of {listed(dict.fromkeys(pods))}, after which the new taint would evict"
