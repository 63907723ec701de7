"""What warnings, ``why``, ``whatif`` and a replay say about a rollout."""

from __future__ import annotations

from gangsched.manifests.workloads.rollout import Rollout, first_pod
from gangsched_framework.objects import Group, Pod

MAY_SPLIT_ROOM = (
    "several groups without a gang start at once, so in a cluster their pods may split the free nodes and stall the "
    "rollout; give each group a gang, or set maxSurge to 0 and maxUnavailable to 1"
)


def may_split_room(rollout: Rollout) -> bool:
    """Whether several groups without a gang may wait at once. We bind them one by one, and a cluster does not."""
    limits = rollout.limits
    replica = next(iter(rollout.upcoming.values()), ())
    size = sum(isinstance(obj, Pod) for obj in replica)
    has_gang = any(isinstance(obj, Group) and obj.required >= size for obj in replica)
    at_once = limits.surge + min(limits.unavailable, limits.replicas)
    return size > 1 and not has_gang and at_once > 1


def describe_standstill(rollout: Rollout) -> str:
    """Say how far a paused or stuck rollout has come and what frees it. Return '' for any other."""
    if rollout.is_paused:
        return f"Its rollout is paused {_how_far(rollout)}. It goes on when you resume the Deployment."
    awaited = rollout.awaited
    if not awaited:
        return ""
    return f"Its rollout is stuck {_how_far(rollout)}. {_what_frees(rollout, max(awaited))}."


def _how_far(rollout: Rollout) -> str:
    replicas = rollout.limits.replicas
    new_and_ready = rollout.made.keys() - rollout.old.keys() - rollout.waiting
    updated = sum(ordinal < replicas for ordinal in new_and_ready)
    text = f"at {updated:,} of {replicas:,} replicas"
    if running := _running_old(rollout):
        text += f", and {running:,} old {'one runs' if running == 1 else 'ones run'} on"
    return text


def _what_frees(rollout: Rollout, ordinal: int) -> str:
    replica = rollout.made[ordinal]
    name = first_pod(replica).name
    if rollout.limits.is_ordered and ordinal in rollout.old:
        advice = "if the new template would fit, delete that pod and apply the manifest again"
        return f"OrderedReady replaces no pod while {name} is Pending; {advice}"
    has_workers = sum(isinstance(obj, Pod) for obj in replica) > 1
    text = f"It goes on when {name} and its workers run" if has_workers else f"It goes on when {name} runs"
    if _running_old(rollout) and not rollout.limits.unavailable:
        text += "; with maxUnavailable 0, no old replica makes room for it"
    return text


def _running_old(rollout: Rollout) -> int:
    return len(rollout.old.keys() - rollout.waiting)
