"""Recognizes the taints that a remedy must not tolerate. Their purpose is guessed from their keys and values."""

from __future__ import annotations

import re

from attrs import evolve

from gangsched_framework.objects import Node, Pod, Taint

_PASSING = (
    *("node.kubernetes.io/", "node.cloudprovider.kubernetes.io/", "node.cluster.x-k8s.io/", "readiness.k8s.io/"),
    *("ToBeDeletedByClusterAutoscaler", "DeletionCandidateOf", "karpenter.sh/disrupt", "karpenter.sh/unregistered"),
    *("aws-node-termination-handler/", "weave.works/kured", "startup-taint.", "status-taint.", "ignore-taint."),
)
_PASSING_WORDS = re.compile(
    r"not-?ready|unhealthy|uninitialized|maintenance|upgrad|reboot|drain|terminat|shutdown|decommission|quarantine"
    r"|out-of-service|(?<![a-z])(fault|fail|broken|repair|delet)",
    re.IGNORECASE,
)
CONTROL_ROLES = tuple(f"node-role.kubernetes.io/{role}" for role in ("control-plane", "controlplane", "master", "etcd"))
_CONTROL_PLANE = (*CONTROL_ROLES, "node-role.kubernetes.io/infra")
_PLATFORMS = ("windows", "arm64")
_RESERVED = (*_CONTROL_PLANE, "CriticalAddonsOnly", "components.gke.io/", "virtual-kubelet.io/")


def is_passing(taint: Taint) -> bool:
    """Whether the taint is temporary: its node is not ready, broken or about to go. A new node would not have it."""
    return taint.key.startswith(_PASSING) or bool(
        _PASSING_WORDS.search(f"{taint.key.rpartition('/')[2]}={taint.value}")
    )


def is_reserved(taint: Taint, pod: Pod) -> bool:
    """Whether the node is kept for the system, or has a platform that the pod does not select and may not run on."""
    if taint.value in _PLATFORMS and taint.value not in (pod.spec.node_selector or {}).values():
        return True
    return taint.key.startswith(_RESERVED) or taint.value in ("master", "control-plane", "fargate")


def may_be_tolerated(taint: Taint, pod: Pod) -> bool:
    return not (is_reserved(taint, pod) or is_passing(taint))


def as_worker(node: Node) -> Node:
    """The same machine without the labels and taints of the control plane."""
    labels = {key: value for key, value in node.labels.items() if key not in CONTROL_ROLES}
    return evolve(node, labels=labels, taints=tuple(taint for taint in node.taints if taint.key not in CONTROL_ROLES))


def runs_control_plane(node: Node) -> bool:
    return any(label in node.labels for label in _CONTROL_PLANE)
