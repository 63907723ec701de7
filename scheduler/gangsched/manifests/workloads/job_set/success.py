"""When a ``successPolicy`` completes a JobSet before its last pod has ended (executeSuccessPolicy)."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.manifests.workloads.job.status import Ending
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
        holds = any(_completion_of_each_job(roles, progress))
    else:
        holds = bool(targets) and _are_all_complete(roles, progress)
    return _POLICY_HOLDS if holds else None


def _are_all_complete(roles: Sequence[Raw], progress: Progress) -> bool:
    needed = sum(_replicas(role) * _completions(role) for role in roles)
    if not 0 < needed <= len(progress.done):  # without this, each pod's end would read all Jobs that have ended
        return False
    return all(_completion_of_each_job(roles, progress))


def _completion_of_each_job(roles: Sequence[Raw], progress: Progress) -> Iterator[bool]:
    """Yield for each Job of these replicated jobs whether it is complete."""
    for role in roles:
        stem = f"{progress.name}-{text_at(role, 'name')}"
        for replica in range(_replicas(role)):
            yield _is_complete(f"{stem}-{replica}", role, progress)


def _is_complete(job: str, role: Raw, progress: Progress) -> bool:
    if progress.has_pods(key_of(JOB, progress.namespace, job)):
        return False
    if dig(role, "template", "spec", "completionMode") == "NonIndexed":
        return len(progress.done.generated_from(f"{job}-")) >= _completions(role)
    indexes = reversed(range(_completions(role)))  # the highest tend to end last
    return all(progress.done.generated_from(f"{job}-{index}-") for index in indexes)


def _replicas(role: Raw) -> int:
    return number_at(role, 1, "replicas")


def _completions(role: Raw) -> int:
    return number_at(role, 1, "template", "spec", "completions")
