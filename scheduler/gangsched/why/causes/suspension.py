"""A workload that its owner has suspended."""

from __future__ import annotations

from gangsched.documents.patch import apply_merge_patch
from gangsched.manifests.facts import dig, workload_key
from gangsched.manifests.fields import Raw
from gangsched.manifests.uncreated import is_suspended
from gangsched.why.causes.creation import holding
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Goal

SUSPENDED_TEXT = "it is suspended (suspend: true), so it has no pods."


def suspended(cluster: Cluster, goal: Goal) -> Finding | None:
    if goal.job.pods:
        obstacle = holding(cluster, goal)
        found = obstacle is not None and obstacle.kind == "suspended"
    else:
        found = any(is_suspended(cluster.manifest(workload_key(group)) or {}) for group in goal.job.groups)
    return Finding("gated", SUSPENDED_TEXT, row="suspended") if found else None


def resumed(manifest: Raw) -> Raw:
    patch = {"suspend": False} if dig(manifest, "spec", "suspend") else {"runPolicy": {"suspend": False}}
    edited: Raw = apply_merge_patch(manifest, {"spec": patch})
    return edited
