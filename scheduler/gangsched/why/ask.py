"""``Engine.why``: run the scheduler on a fork, diagnose what still waits there, and search for remedies."""

from __future__ import annotations

from collections.abc import Container, Hashable

from attrs import evolve

from gangsched.engine.inspection import Inspector
from gangsched.why.cluster import Cluster, Finding
from gangsched.why.diagnosis import diagnose
from gangsched.why.jobs import Goal, Job, Jobs, state_of
from gangsched.why.model import Answer, Simulator
from gangsched.why.preemption import why_no_preemption
from gangsched.why.proof import Prover, settled
from gangsched.why.remedies import find_remedies
from gangsched.why.wording import counted, listed
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import COMPOSITE_POD_GROUP, POD, POD_GROUP, EntityKey, Pod


def why(engine: Simulator, text: str | None, namespace: str | None) -> Answer | list[Answer]:
    engine.core.require_closed("why")
    if text is None:
        return list(waiting_jobs(Cluster(settled(engine)), groups_with_pods(engine), namespace).values())
    if not isinstance(text, str):
        raise GangschedError(f'why: expected a name such as "podgroup/train", not a {type(text).__name__}')
    name, given = Jobs(engine.core).find(text, namespace)
    cluster = Cluster(settled(engine))
    jobs = cluster.jobs
    part = EntityKey(str(name)) if name.kind in (POD, POD_GROUP, COMPOSITE_POD_GROUP) else None
    keys = [pod.key for job in given for pod in job.pods]
    if part is not None and part.kind == POD:
        keys = [part.full_name]
    elif part is not None and part != given[0].root:
        keys = [pod.key for pod in Jobs(engine.core).below(part)]
    pods = [pod for key in keys if (pod := cluster.core.pod(key)) is not None]
    if keys and not pods:
        by = cluster.engine.evicted.get(keys[0])
        return Answer(str(name), "evicted", 0, len(keys), summary=f"The scheduler evicts it for {by}.")
    waiting = [job for each in given if (job := jobs.by_name.get(each.name)) and jobs.waits(job)]
    if not waiting or (pods and not jobs.pending(pods)):
        return _running(cluster, str(name), given, pods)
    goal = jobs.goal(waiting[0], part)
    finding, prover = diagnose(cluster, goal), Prover(engine, cluster.engine, goal)
    answer = _answer(cluster, goal, finding, str(name), pods)
    if len(given) > 1:
        note = f"Waiting: {len(waiting)} of its {len(given)} gangs. This answer is for {goal.job.name}."
        answer = evolve(answer, details=(*answer.details, note))
    elif part is not None and goal.job.root not in (None, part):
        answer = evolve(answer, details=(*answer.details, f"It is scheduled as part of {goal.job.name}."))
    remedies = find_remedies(cluster, finding, prover)
    if not remedies:
        answer = evolve(answer, details=(*answer.details, *_next_cause(prover, finding, part)))
    return evolve(answer, remedies=remedies, trials=prover.trials)


def _next_cause(prover: Prover, finding: Finding, part: EntityKey | None) -> list[str]:
    """A job may wait for two reasons. Names the one that shows once the obvious change is made."""
    if (tried := prover.first_tried) is None:
        return []
    cluster = Cluster(settled(prover.engine, tried.change))
    job = cluster.jobs.by_name.get(prover.goal.job.name)
    if job is None or not (goal := cluster.jobs.goal(job, part)).pending:
        return []
    then = diagnose(cluster, goal)
    if then.cause in (None, finding.cause):
        return []
    return [f"If you {tried.text}, the next cause is {then.cause}: {then.summary}"]


def groups_with_pods(engine: Simulator) -> set[EntityKey | None]:
    return {pod.group_key for pod in Inspector(engine.core).pods.values()}


def waiting_jobs(
    cluster: Cluster, had_pods: Container[EntityKey | None], namespace: str | None = None
) -> dict[Job, Answer]:
    """The cause of every job that waits now, in name order, without remedies.

    ``had_pods`` are the groups that had pods before the run. One that is empty now was evicted and does not wait.
    """
    jobs = cluster.jobs
    answers: dict[Job, Answer] = {}
    alike: dict[Hashable, Finding] = {}
    for name, job in sorted(jobs.by_name.items()):
        emptied = not job.pods and any(group.key in had_pods for group in job.groups)
        if not emptied and namespace in (None, name.split("/")[1]) and jobs.waits(job):
            goal = jobs.goal(job)
            key = _likeness(job)
            finding = alike.get(key) or diagnose(cluster, goal)
            if finding.cause == "capacity" and not finding.details:  # other texts may name the pod
                alike[key] = finding
            answers[job] = _answer(cluster, goal, finding, name, job.pods)
    return answers


def _likeness(job: Job) -> Hashable:
    """Equal for lone pods that differ in name only: a full cluster may have thousands of them pending."""
    if job.root is not None or len(job.pods) > 1:
        return job
    pod = job.pods[0]
    metadata = pod.namespace, tuple(pod.labels.items()), tuple(pod.annotations.items())
    return pod.spec, metadata, pod.scheduler_name, pod.scheduling_gates, pod.priority, pod.status.nominated_node_name


def _answer(cluster: Cluster, goal: Goal, finding: Finding, name: str, pods: list[Pod]) -> Answer:
    bound = sum(map(cluster.jobs.is_bound, pods))
    return Answer(
        job=name,
        state=state_of(bound, len(pods)),
        bound=bound,
        pods=len(pods),
        cause=finding.cause,
        summary=finding.summary,
        details=tuple(finding.details),
        preemption=why_no_preemption(cluster, goal, finding),
        failed_group=str(finding.group or ""),
        rolled_back=tuple(map(str, finding.attempt.rolled_back)),
    )


def _running(cluster: Cluster, name: str, jobs: list[Job], pods: list[Pod]) -> Answer:
    bound = sum(map(cluster.jobs.is_bound, pods))
    if not bound:
        return Answer(name, "finished", 0, len(pods), summary="Its pods have ended or are being deleted.")
    own = {job.root for job in jobs} | {pod.entity_key for pod in pods}
    victims = sorted(victim for victim, by in cluster.engine.evicted.items() if by in own)
    details = (f"It evicts {counted(len(victims), 'pod')}: {listed(victims)}.",) if victims else ()
    nodes = sorted({cluster.view.node_of(pod) for pod in pods} - {""})
    return Answer(
        name, "running", bound, len(pods), summary=f"Nothing waits: it is on {listed(nodes)}.", details=details
    )
