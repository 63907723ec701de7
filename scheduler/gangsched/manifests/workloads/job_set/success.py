"""When a ``successPolicy`` completes a JobSet before its last pod has ended (executeSuccessPolicy)."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.manifests.workloads.job.status import Ending
from gangsched.manifests.workloads.job_set.names import prefix_apart
from gangsched.manifests.workloads.keys import JOB, key_of
from gangsched.manifests.workloads.lost_pods import list_at, number_at
from gangsched.manifests.workloads.progress import Progress

_POLICY_HOLDS = Ending("complete", "successPolicy", "Its successPolicy holds.")


def verdict(job_set: Raw | None, progress: Progress) -> Ending | None:
    """Return the JobSet's success if its policy holds, or else None.

    The default policy needs all Jobs, so it has no pod to stop. A JobSet with a failed index is about to fail.
    """
    policy = dig(job_set, "spec", "successPolicy")
    if policy is None or progress.done.abandoned:
        return None
    targets = list_at(policy, "targetReplicatedJobs")
    roles = items_at(job_set, "spec", "replicatedJobs")
    if targets:
        roles = [role for role in roles if role.get("name") in targets]
    if text_at(policy, "operator") == "Any":
        holds = any(_is_any_complete(role, progress) for role in roles)
    else:
        holds = bool(targets) and _are_all_complete(roles, progress)
    return _POLICY_HOLDS if holds else None


def _is_any_complete(role: Raw, progress: Progress) -> bool:
    existing = (replica for replica in _candidates(role, progress) if replica < _replicas(role))
    return any(_is_complete(role, replica, progress) for replica in existing)


def _are_all_complete(roles: Sequence[Raw], progress: Progress) -> bool:
    if not any(_replicas(role) * _completions(role) for role in roles):
        return False
    if any(len(_candidates(role, progress)) < _replicas(role) for role in roles):
        return False
    return all(_is_complete(role, replica, progress) for role in roles for replica in range(_replicas(role)))


def _candidates(role: Raw, progress: Progress) -> Sequence[int]:
    """Return the replicas that may be complete. Asking every Job after each pod's end would take quadratic time."""
    completions = _completions(role)
    if not completions:
        return range(_replicas(role))
    return progress.done.replicas_with(_stem(role, progress), completions)


def _is_complete(role: Raw, replica: int, progress: Progress) -> bool:
    job = f"{_stem(role, progress)}-{replica}"
    if progress.has_pods(key_of(JOB, progress.namespace, job)):
        return False
    if dig(role, "template", "spec", "completionMode") == "NonIndexed":
        succeeded = progress.done.generated_from(prefix_apart(job)) or progress.done.generated_from(f"{job}-")
        return len(succeeded) >= _completions(role)
    indexes = reversed(range(_completions(role)))  # the highest tend to end last
    return all(progress.done.generated_from(f"{job}-{index}-") for index in indexes)


def _stem(role: Raw, progress: Progress) -> str:
    return f"{progress.name}-{text_at(role, 'name')}"


def _replicas(role: Raw) -> int:
    return number_at(role, 1, "replicas")


def _completions(role: Raw) -> int:
    return number_at(role, 1, "template", "spec", "completions")
