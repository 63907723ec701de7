"""A workload that its owner has suspended."""

from __future__ import annotations

from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.causes.creation import holding
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Goal

SUSPENDED_TEXT = "it is suspended (suspend: true), so it has no pods."


def suspended(cluster: Cluster, goal: Goal) -> Finding | None:
    if goal.job.pods:
        obstacle = holding(cluster, goal)
        found = obstacle is not None and obstacle.kind == "suspended"
    else:
        found = any(cluster.kinds.is_suspended(cluster.manifest(workload_key(group))) for group in goal.job.groups)
    return Finding("gated", SUSPENDED_TEXT, row="suspended") if found else None
