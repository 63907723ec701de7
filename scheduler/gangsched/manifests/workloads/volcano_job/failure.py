"""What a lost pod does to a Volcano Job."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from gangsched.manifests.facts import items_at, text_at
from gangsched.manifests.fields import Raw
from gangsched.manifests.workloads.lost_pods import Reaction, number_at
from gangsched_framework.objects import Pod
from gangsched_framework.policies import TASK_NAME
from gangsched_framework.task_minimums import task_of

_DEFAULT_MAX_RETRY = 3
_VOLCANO_RESTARTS = {
    "RestartJob": (),
    "RestartTask": (TASK_NAME,),
    "RestartPartition": (TASK_NAME, "volcano.sh/partition-id"),
    "RestartPod": None,
}
_VOLCANO_ENDS = ("AbortJob", "TerminateJob", "CompleteJob")


def on_lost_pod(victim: Pod, job: Raw, /) -> Reaction:
    """The reaction of a Volcano Job: the first policy for PodEvicted, from the task or else the job (applyPolicies)."""
    # Volcano's webhook gives an unnamed task the name `defaultN`.
    tasks = {text_at(task, "name") or f"default{n}": task for n, task in enumerate(items_at(job, "spec", "tasks"))}
    policies = (*items_at(tasks.get(task_of(victim)), "policies"), *items_at(job, "spec", "policies"))
    policy = next(filter(_is_for_evictions, policies), {})
    action = text_at(policy, "action")
    # An action with a timeout is dropped if the replacement runs in time, which is assumed here.
    if policy.get("timeout"):
        return Reaction()
    if action in _VOLCANO_ENDS:
        return Reaction(retries=0, limit=f"policy PodEvicted: {action}")
    if action not in _VOLCANO_RESTARTS:
        return Reaction()
    # The job fails when its count of restarts reaches maxRetry, so the last restart never runs.
    restarts = (number_at(job, 0, "spec", "maxRetry") or _DEFAULT_MAX_RETRY) - 1
    return Reaction(_VOLCANO_RESTARTS[action], restarts - number_at(job, 0, "status", "retryCount"), "maxRetry")


def _is_for_evictions(policy: Mapping[str, Any]) -> bool:
    events = policy.get("events")
    named = [policy.get("event"), *(events if isinstance(events, list) else ())]
    return "PodEvicted" in named or "*" in named
