"""What a workload's controller does when one of its pods is evicted."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from attrs import frozen

from gangsched.manifests.facts import dig, items_at, text_at
from gangsched_framework.objects import Pod
from gangsched_framework.policies import TASK_NAME
from gangsched_framework.task_minimums import task_of

_DEFAULT_BACKOFF_LIMIT = 6
_DEFAULT_MAX_RETRY = 3
_VOLCANO_RESTARTS = {
    "RestartJob": (),
    "RestartTask": (TASK_NAME,),
    "RestartPartition": (TASK_NAME, "volcano.sh/partition-id"),
    "RestartPod": None,
}
_VOLCANO_ENDS = ("AbortJob", "TerminateJob", "CompleteJob")


@frozen
class Reaction:
    """By default, the controller replaces the victim alone, and does so any number of times."""

    same_labels: tuple[str, ...] | None = None
    """If set, the pods that share the victim's values of these labels are replaced too.

    An empty tuple means all pods.
    """
    retries: int | None = None
    """How many more evictions the job survives, given the status in its manifest. None means no limit."""
    limit: str = ""
    """The name of the field that ends the job when ``retries`` are used up."""

    def takes_along(self, victim: Pod, other: Pod) -> bool:
        labels = self.same_labels
        return labels is not None and all(victim.labels.get(name) == other.labels.get(name) for name in labels)


def reaction_to(victim: Pod, manifest: Mapping[str, Any] | None) -> Reaction:
    """The controller's reaction to an eviction. ``manifest`` is the victim's workload, if the input has it."""
    api, kind = text_at(manifest, "apiVersion"), text_at(manifest, "kind")
    if api.startswith("batch.volcano.sh/"):
        return _of_volcano_job(victim, manifest)
    if (api, kind) == ("batch/v1", "Job"):
        return _of_batch_job(manifest)
    if kind == "LeaderWorkerSet":
        policy = text_at(manifest, "spec", "leaderWorkerTemplate", "restartPolicy") or "RecreateGroupOnPodRestart"
        if policy.startswith("RecreateGroup"):
            return Reaction(same_labels=("leaderworkerset.sigs.k8s.io/group-index",))
    return Reaction()


def _of_batch_job(job: object) -> Reaction:
    """A deleted pod counts as failed, unless the podFailurePolicy ignores disruptions."""
    for rule in items_at(job, "spec", "podFailurePolicy", "rules"):
        if any(each.get("type") == "DisruptionTarget" for each in items_at(rule, "onPodConditions")):
            if rule.get("action") == "Ignore":
                return Reaction()
            if rule.get("action") == "FailJob":
                return Reaction(retries=0, limit="podFailurePolicy")
            break
    if dig(job, "spec", "backoffLimitPerIndex") is not None:
        return Reaction()
    allowed = _number(job, _DEFAULT_BACKOFF_LIMIT, "spec", "backoffLimit")
    return Reaction(retries=allowed - _number(job, 0, "status", "failed"), limit="backoffLimit")


def _of_volcano_job(victim: Pod, job: object) -> Reaction:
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
    restarts = (_number(job, 0, "spec", "maxRetry") or _DEFAULT_MAX_RETRY) - 1
    return Reaction(_VOLCANO_RESTARTS[action], restarts - _number(job, 0, "status", "retryCount"), "maxRetry")


def _is_for_evictions(policy: Mapping[str, Any]) -> bool:
    events = policy.get("events")
    named = [policy.get("event"), *(events if isinstance(events, list) else ())]
    return "PodEvicted" in named or "*" in named


def _number(manifest: object, default: int, *path: str) -> int:
    found = dig(manifest, *path)
    return found if isinstance(found, int) else default
