"""The causes of all jobs that wait in an engine, for the lists of ``why``, ``whatif`` and ``run``."""

from __future__ import annotations

from collections.abc import Container, Hashable, Iterable

from gangsched.engine.inspection import Inspector
from gangsched.why.answers.findings import answer_of, on_silent_node
from gangsched.why.diagnosis import diagnose
from gangsched.why.model import Answer, Simulator
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Job
from gangsched_framework.objects import EntityKey


def groups_with_pods(engine: Simulator) -> set[EntityKey | None]:
    return {pod.group_key for pod in Inspector(engine.core).pods.values()}


def waiting_jobs(
    cluster: Cluster, had_pods: Container[EntityKey | None], namespace: str | None = None, among: Iterable[Job] = ()
) -> dict[Job, Answer]:
    """The cause of every job that waits now, in name order, without remedies.

    ``had_pods`` are the groups that had pods before the run. If such a group is empty now, it was evicted and does not
    wait. If ``among`` has jobs, the others are left out.
    """
    jobs = cluster.jobs
    answers: dict[Job, Answer] = {}
    alike: dict[Hashable, Finding] = {}
    latest: dict[Hashable, Finding] = {}
    by_name = {job.name: job for job in among} or jobs.by_name
    for name, job in sorted(by_name.items()):
        emptied = not job.pods and any(group.key in had_pods for group in job.groups)
        if emptied or namespace not in (None, name.split("/")[1]):
            continue
        if stalled := on_silent_node(cluster, name, job.pods):
            answers[job] = stalled
        elif jobs.waits(job):
            goal = jobs.goal(job)
            key = _likeness(job)
            finding = alike.get(key) or diagnose(cluster, goal)
            if _holds_for_equal_pods(finding, latest.get(key)):
                alike[key] = finding
            latest[key] = finding
            answers[job] = answer_of(cluster, goal, finding, name, job.pods)
    return answers


def _holds_for_equal_pods(finding: Finding, of_equal_pod: Finding | None) -> bool:
    """Whether the finding is a ``capacity`` that does not name its pod. ``of_equal_pod`` is an earlier finding."""
    if finding.cause != "capacity":
        return False
    if not finding.row:
        return not finding.details
    # A wait for a pool's node wraps any finding on the pod's size or rules. It names no pod if two pods get the same.
    if of_equal_pod is None:
        return False
    return finding.summary == of_equal_pod.summary and finding.details == of_equal_pod.details


def _likeness(job: Job) -> Hashable:
    """A cache key that is equal for lone pods that differ only in name. A full cluster may have thousands."""
    if job.root is not None or len(job.pods) > 1:
        return job
    pod = job.pods[0]
    metadata = pod.namespace, tuple(pod.labels.items()), tuple(pod.annotations.items())
    return pod.spec, metadata, pod.scheduler_name, pod.scheduling_gates, pod.priority, pod.status.nominated_node_name
