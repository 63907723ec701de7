"""When a Volcano Job completes before all its pods have, as in Volcano at commit ed72c7c (the state Running)."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.succeeded import Succeeded
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads.job.status import Ending
from gangsched.manifests.workloads.lost_pods import number_at
from gangsched.manifests.workloads.volcano_job.failure import policy_for, tasks_by_name, timeout_of

_MIN_SUCCESS = "minSuccess"
_TASK_COMPLETED = "policy TaskCompleted: CompleteJob"


def early_success(job: Raw | None, name: str, done: Succeeded) -> Ending | None:
    """Return how the pods that have succeeded complete the Job ``name``, or None if they do not."""
    succeeded = len(done) - len(done.abandoned)
    if 0 < number_at(job, 0, "spec", _MIN_SUCCESS) <= succeeded:
        return Ending("complete", _MIN_SUCCESS, "It has reached its minSuccess.")
    for task, replicas in _completing_tasks(job):
        pods = (f"{name}-{task}-{index}" for index in reversed(range(replicas)))  # the highest tend to end last
        if replicas <= succeeded and all(pod in done and pod not in done.abandoned for pod in pods):
            return Ending("complete", _TASK_COMPLETED, f"Its task {task} has completed.")
    return None


def success_rules(job: Raw) -> Iterator[str]:
    """Yield the names of the rules by which the Job can complete early."""
    if number_at(job, 0, "spec", _MIN_SUCCESS) > 0:
        yield _MIN_SUCCESS
    if any(_completing_tasks(job)):
        yield _TASK_COMPLETED


def _completing_tasks(job: Raw | None) -> Iterator[tuple[str, int]]:
    """Yield the name and the replicas of each task whose completion completes the Job at once."""
    for name, task in tasks_by_name(job).items():
        policy, replicas = policy_for(job, task, "TaskCompleted"), number_at(task, 0, "replicas")
        if replicas > 0 and text_at(policy, "action") == "CompleteJob" and not timeout_of(policy):
            yield name, replicas
