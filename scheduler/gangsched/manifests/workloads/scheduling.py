"""Reads a ``scheduling`` block, with which a workload asks for a PodGroup of Kubernetes.

Job, Deployment, JobSet, LeaderWorkerSet and Trainer share its fields. Each decides which pods a block covers.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from attrs import evolve

from gangsched.documents.errors import Step, describe, found
from gangsched.manifests.reading.context import GROUPS
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.errors import path_text
from gangsched_framework.objects import ClusterObject, Pod

GROUP_FIELDS = ("schedulingPolicy", "schedulingConstraints", "disruptionMode")
"""The fields that every level of a block may have."""
MIN_COUNT = ("schedulingPolicy", "gang", "minCount")


def with_pod_group(
    workload: Workload,
    pods: Sequence[Pod],
    name: str,
    block: Raw,
    path: tuple[Step, ...],
    *,
    default: Literal["basic", "gang"],
    size: int,
    template: Raw | None,
) -> list[ClusterObject]:
    """Return a list with the PodGroup that a workload's scheduling ``block`` asks for, followed by the group's pods.

    ``path`` locates the block in the manifest. ``default`` is the scheduling policy to use if the block names no
    policy. ``size`` is the gang's ``minCount`` if the block gives no ``minCount``. The PodGroup gets the priority of
    the pod ``template``. If PodGroups are switched off, the function warns and returns only the pods.
    """
    if not workload.context.groups:
        workload.context.warn_off(GROUPS, path_text(path))
        return [*pods]
    policy = block.get("schedulingPolicy") or {default: {}}
    if policy.get("gang") is not None and policy["gang"].get("minCount") is None:
        policy = {**policy, "gang": {"minCount": max(1, size)}}
    spec = {
        **{key: block.get(key) for key in (*GROUP_FIELDS, "resourceClaims")},
        **priority_of(template),
        "schedulingPolicy": policy,
    }
    return [workload.group(name, spec, *path), *(evolve(pod, group_name=pod.group_name or name) for pod in pods)]


def priority_of(template: Raw | None) -> dict[str, object]:
    """Return the PodGroup spec fields that give a PodGroup the same priority as the pod ``template``."""
    return {key: dig(template, "spec", key) for key in ("priorityClassName", "priority")}


def check_minimum(workload: Workload, block: Raw, path: tuple[Step, ...], most: int, counted_by: str) -> None:
    """Raise InputError if the gang's ``minCount`` in the scheduling ``block`` exceeds ``most`` pods.

    ``counted_by`` names the workload's field that sets this limit, for the error message. The check is skipped if the
    decoder has ``strict=False``, because such a decoder accepts objects that an API server would reject.
    """
    minimum = dig(block, *MIN_COUNT) or 0
    if minimum > most and workload.context.strict:
        raise found(describe(minimum), f"at most {most}, the {counted_by}", *path, *MIN_COUNT)


def is_gang(block: Raw, default: Literal["basic", "gang"]) -> bool:
    return dig(block.get("schedulingPolicy") or {default: {}}, "gang") is not None


def sets_group(block: Raw) -> bool:
    """Return whether a ``scheduling`` block sets a PodGroup's policy, constraints or disruption mode directly.

    The result is False for a block that only contains nested blocks.
    """
    return any(block.get(name) is not None for name in GROUP_FIELDS)
