"""A workload that its owner has suspended."""

from __future__ import annotations

from functools import partial

from gangsched.documents.patch import apply_merge_patch
from gangsched.host.names import means
from gangsched.manifests.facts import SUSPENDED, Facts, dig, key_of_manifest, workload_key
from gangsched.manifests.fields import Raw
from gangsched.manifests.uncreated import expand_apart, is_suspended
from gangsched.why.causes.creation import holding
from gangsched.why.model import Assumption, Simulator
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Goal, name_of_key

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


def with_held_pods(given: Cluster, text: str, namespace: str | None) -> Assumption | None:
    """An assumption that creates a suspended workload's pods as held pods. None if ``text`` names no such workload.

    A suspended manifest expands to no pods, and without pods no remedy can be tried.
    """
    for workload in given.engine.api_server.workloads.applied.values():
        manifest = workload.manifest
        if manifest and is_suspended(manifest) and not workload.pods:
            if means(text, name_of_key(key_of_manifest(manifest)), namespace):
                return Assumption("its controller creates the pods of its template", partial(_hold_pods, manifest))
    return None


def _hold_pods(manifest: Raw, engine: Simulator) -> None:
    context = engine.decoder.context
    Facts(context.facts).note_hold(key_of_manifest(manifest), SUSPENDED)
    engine.apply(*expand_apart(context, resumed(manifest), strict=False))
