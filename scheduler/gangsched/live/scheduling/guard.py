"""The pods that preemption must not evict in a real cluster, and the preemptors that must not evict."""

from __future__ import annotations

from collections import Counter

from attrs import define, field

from gangsched.manifests.workloads.daemon_set import is_daemon
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import Requirement

MAX_PREEMPTIONS = 3
"""How often a pod or group may evict without one of its pods being bound in between."""
_HOSTNAME = "kubernetes.io/hostname"


@define(eq=False)
class EvictionGuard:
    """The guard of every ``Preemption`` plugin. All keys are uids."""

    preemptions: Counter[str]
    refused: set[str] = field(factory=set)
    """Pods that the server would not delete."""
    returning: set[str] = field(factory=set)
    """Pods whose replacement would be put straight back by another scheduler, which ignores our nominations."""
    stuck: set[str] = field(factory=set)
    """Pods that may never end: their node is unreachable, or they are long past their grace period."""
    held_back: dict[str, str] = field(factory=dict)
    """The preemptors that may not evict for a while, each with the reason."""

    def protected(self) -> set[str]:
        return self.returning | self.refused | self.stuck if self.refused or self.stuck else self.returning

    def refusal(self, preemptor_uid: str) -> str:
        if self.preemptions[preemptor_uid] >= MAX_PREEMPTIONS:
            return f"it has evicted pods {MAX_PREEMPTIONS} times without starting, which is the limit"
        return self.held_back.get(preemptor_uid, "")


def comes_straight_back(pod: Pod, scheduler_name: str) -> bool:
    """Whether the pod has a controller that would replace it on the same node."""
    if pod.owner is None or pod.deleting:
        return False
    if is_daemon(pod):
        return True
    return pod.scheduler_name != scheduler_name and _fits_one_node_only(pod)


def _fits_one_node_only(pod: Pod) -> bool:
    def names_one_node(line: Requirement) -> bool:
        return line.key in ("metadata.name", _HOSTNAME) and line.operator == "In" and len(line.values) == 1

    if _HOSTNAME in (pod.spec.node_selector or {}):
        return True
    terms = pod.spec.node_affinity.required if pod.spec.node_affinity else None
    if not terms or len(terms) > 1:
        return False
    return any(names_one_node(line) for term in terms for line in (*term.match_fields, *term.match_expressions))
