"""The messages of the Filter plugins, used as keys. Upstream has no reason codes, only these fixed texts."""

from __future__ import annotations

NO_FREE_VOLUME = "node(s) didn't find available persistent volumes to bind"
_BY_RULE = {
    "pod affinity": ("node(s) didn't match pod affinity rules",),
    "pod anti-affinity": ("node(s) didn't match pod anti-affinity rules",),
    "topology spread": (
        "node(s) didn't match pod topology spread constraints",
        "node(s) didn't match pod topology spread constraints (missing required label)",
    ),
    "free ports": ("node(s) didn't have free ports for the requested pod ports",),
    "volume": (
        "pod has unbound immediate PersistentVolumeClaims",
        "node(s) exceed max volume count",
        "node(s) didn't match PersistentVolume's node affinity",
        NO_FREE_VOLUME,
        "node(s) did not have enough free storage",
        "node(s) had no available volume zone",
        "node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode "
        "already in-use by another pod",
    ),
    "claim": ("cannot allocate all claims", "resourceclaim not available on the node"),
    "node": (
        "Too many pods",
        "node(s) pod number exceeded",
        "node(s) had untolerated taint(s)",
        "node(s) were unschedulable",
        "node(s) didn't match Pod's node affinity/selector",
        "node(s) didn't satisfy plugin(s) [NodeAffinity]",
    ),
}
OTHERS_ANTI_AFFINITY = "node(s) didn't satisfy existing pods anti-affinity rules"
RULES = {reason: rule for rule, reasons in _BY_RULE.items() for reason in reasons}
"""Reason -> the part of a pod's spec that it is about."""


def is_counted(reason: str) -> bool:
    """Whether ``Nodes`` computes this reason of a ``fit`` plugin itself, in more detail.

    That holds for the pod's rules on nodes, and for ``Insufficient <resource>``.
    """
    return RULES.get(reason) == "node" or reason.rpartition(" ")[0] == "Insufficient"
