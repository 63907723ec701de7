"""Finds the pods that a node's new NoExecute taint evicts, at once or after their ``tolerationSeconds``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from gangsched.engine.inspection import Inspector
from gangsched.host.jobs.owners import belongs_to_node, owner_chain
from gangsched.manifests.objects.templates import toleration
from gangsched.manifests.reading.unchecked import items_at
from gangsched.manifests.workloads.editing import templates_in
from gangsched.why.model import Simulator
from gangsched.why.wording import listed
from gangsched_framework.objects import Node, Pod, Taint
from gangsched_plugins.common.tolerations import tolerated

_TOLERATED_FOR_MINUTES = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")
"""The API server lets a pod tolerate these taints for five minutes, unless it tolerates them already."""


def new_taints(old_nodes: Mapping[str, Node], engine: Simulator) -> Iterator[tuple[str, Taint]]:
    """Yield the pair (node name, taint) for each NoExecute taint that was added to a node since ``old_nodes``.

    ``engine`` holds the current nodes. A node that is not in ``old_nodes`` is skipped.
    """
    for name, node in Inspector(engine.core).nodes.items():
        if (old := old_nodes.get(name)) is not None:
            yield from ((name, each) for each in node.taints if each.effect == "NoExecute" and each not in old.taints)


def must_leave(engine: Simulator, taint: Taint, pod: Pod) -> bool | None:
    """Return True if this NoExecute taint evicts the pod, now or after ``tolerationSeconds``, and False if not.

    Return None if the pod tolerates the taint, but the input does not show whether the toleration has a time limit.
    """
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
    """Yield a caveat that names the pods that tolerate a new NoExecute taint for an unknown length of time.

    ``gangsched whatif`` prints the caveat under the heading "Not judged".
    """
    pods = [
        f"pod/{pod.key}"
        for name, taint in new_taints(Inspector(unchanged.core).nodes, changed)
        for pod in changed.api_server.jobs.by_node().pods(name)
        if must_leave(changed, taint, pod) is None
    ]
    if pods:
        yield f"any tolerationSeconds of {listed(dict.fromkeys(pods))}, after which the new taint would evict them"
