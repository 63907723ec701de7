"""``Engine.why``: run the scheduler on a fork, diagnose what still waits there, and search for remedies."""

from __future__ import annotations

from collections.abc import Container, Hashable, Iterator, Sequence
from itertools import filterfalse

from attrs import evolve

from gangsched.engine.inspection import Inspector
from gangsched.host.jobs import state_of
from gangsched.host.names import Name, means
from gangsched.manifests.facts import workload_key
from gangsched.manifests.groups import VOLCANO_API
from gangsched.manifests.server import wants_pods
from gangsched.why.causes import kueue
from gangsched.why.causes.admission import unlisted_kind
from gangsched.why.causes.hypernodes import surprises
from gangsched.why.causes.not_started import not_started, stuck_pods
from gangsched.why.causes.podless import ended_text, named_without_pods, waiting_without_pods
from gangsched.why.causes.preemption import why_no_preemption
from gangsched.why.diagnosis import before_attempt, diagnose
from gangsched.why.evidence.assumptions import assuming, assumptions, unknown_coschedulers
from gangsched.why.evidence.labelled_gangs import too_few_bound
from gangsched.why.evidence.observed import (
    blame_controller,
    disagreement,
    is_observed,
    is_starting,
    left_out,
    never_created,
    notes,
    only_in_model,
    unread_usage,
)
from gangsched.why.evidence.obstacles import obstacles
from gangsched.why.evidence.reports import reports
from gangsched.why.evidence.schedulers import bypassed_gang
from gangsched.why.evidence.victims import failure_lines, victim_lines, victims_of
from gangsched.why.forecast import forecast
from gangsched.why.model import Answer, Forecast, Simulator
from gangsched.why.remedies.proof import Prover, settled
from gangsched.why.remedies.search import search_remedies
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Goal, Job
from gangsched.why.state.queues import never_admits
from gangsched.why.wording import listed
from gangsched_framework.errors import GangschedError
from gangsched_framework.objects import COMPOSITE_POD_GROUP, POD, POD_GROUP, EntityKey, Pod
from gangsched_framework.volcano.tiers import DEFAULT_VOLCANO, VOLCANO


def why(engine: Simulator, text: str | None, namespace: str | None) -> Answer | list[Answer]:
    engine.core.require_closed("why")
    if not isinstance(text, str | None):
        raise GangschedError(f'why: expected a name such as "podgroup/train", not a {type(text).__name__}')
    given = Cluster(engine)
    if text is None:
        return _Question(given).every_job(namespace)
    return _one_job(given, given.kinds.spelt_out(text), namespace)


def _one_job(given: Cluster, text: str, namespace: str | None) -> Answer:
    try:
        name, jobs = given.jobs.find(text, namespace)
    except GangschedError:
        ambiguous = any(means(text, name, namespace) for job in given.jobs.by_name.values() for name in job.names())
        if not ambiguous and (answer := named_without_pods(given, text, namespace)):
            return answer
        if ambiguous or (workload := kueue.owners_of_workload(given, text, namespace)) is None:
            raise
        name, owners = workload
        jobs = [job for job in given.jobs.by_name.values() if not job.names().isdisjoint(owners)]
        if len(owners) == 1 or not jobs:
            return _one_job(given, str(owners[0]), namespace)
    return _Question(given, jobs).one_job(name, jobs)


class _Question:
    """One call of ``why``.

    ``given`` is the cluster as the user gave it. ``cluster`` is a fork of it in which the scheduler has done all it
    can.
    """

    def __init__(self, given: Cluster, asked: Sequence[Job] = ()) -> None:
        self.as_read, self.assumed = given, assumptions(given, asked)
        self.coschedulers = unknown_coschedulers(given)
        given = assuming(given, self.assumed)
        # Volcano's sessions are enabled by its first pod. A dump may hold only its PodGroups, so enable them here.
        unserved = given.view.volcano_config is None and VOLCANO not in given.view.profiles
        if unserved and any(group.phase and group.api_group == VOLCANO_API for group in given.view.forest.groups()):
            engine = given.engine.fork()
            engine.reconfigure(evolve(engine.config, volcano=DEFAULT_VOLCANO))
        else:
            engine = given.engine
        self.given, self.cluster = given, Cluster(settled(engine))

    def every_job(self, namespace: str | None) -> list[Answer]:
        given = self.given
        simulated = waiting_jobs(self.cluster, groups_with_pods(given.engine), namespace)
        answers = {job.name: answer for job, answer in simulated.items()}
        found = []
        for name, job in sorted(given.jobs.by_name.items()):
            if namespace not in (None, name.split("/")[1]):
                continue
            if given.jobs.waits(job) and not self._has_ended(job):
                goal = given.jobs.goal(job)
                if answer := self._undecided(name, goal, job.pods) or answers.get(name):
                    found.append(self._completed(answer, goal, job.pods))
            elif given.facts.is_dump and stuck_pods(given, job.pods):
                found.append(self._completed(self._bound(name, [job], job.pods), given.jobs.goal(job), job.pods))
        return sorted((*found, *waiting_without_pods(given, namespace)), key=lambda answer: answer.job)

    def one_job(self, name: Name, jobs: list[Job]) -> Answer:
        given = self.given
        part = EntityKey(str(name)) if name.kind in (POD, POD_GROUP, COMPOSITE_POD_GROUP) else None
        pods = [pod for job in jobs for pod in job.pods]
        if part is not None and part.kind == POD:
            pods = [given.pods[part.full_name]]
        elif part is not None and part != jobs[0].root:
            pods = given.jobs.below(part)
        goal = given.jobs.goal(next(filter(given.jobs.waits, jobs), jobs[0]), part)
        if pods and not given.jobs.pending(pods) and is_observed(given, goal.job):
            answer = self._bound(str(name), jobs, pods)
        elif not pods and all(map(self._has_ended, jobs)):
            manifests = (given.manifest(workload_key(group)) or {} for group in goal.job.groups)
            summary = ended_text(next(filterfalse(wants_pods, manifests)))
            answer = Answer(str(name), "finished", 0, 0, summary=summary)
        else:
            answer = self._undecided(str(name), goal, pods) or self._simulated(str(name), jobs, part, pods)
        answer = kueue.with_place(given, goal.job, answer)
        if answer.forecast is None:
            reason = "the model cannot tell when this cause ends" if answer.cause else "it does not wait"
            answer = evolve(answer, forecast=Forecast(reason=reason))
        return self._completed(answer, goal, pods)

    def _bound(self, name: str, jobs: list[Job], pods: list[Pod]) -> Answer:
        """The answer for a job whose pods are all bound in the real cluster."""
        goal = Goal(evolve(jobs[0], pods=pods), None, [])
        if (finding := not_started(self.given, goal)) is not None:
            return _answer(self.given, goal, finding, name, pods)
        answer = _running(self.given, name, pods)
        return evolve(answer, details=tuple(victim_lines(self.given, self.given, jobs, pods)))

    def _has_ended(self, job: Job) -> bool:
        """Whether the job's workload has finished, and only its empty group remains."""
        return not job.pods and not all(wants_pods(self.given.manifest(workload_key(g)) or {}) for g in job.groups)

    def _undecided(self, name: str, goal: Goal, pods: list[Pod]) -> Answer | None:
        """The answer for a waiting job that the simulation cannot explain, or None if it can.

        For example, the input is incomplete, or the model starts a job that waits in the real cluster.
        """
        given, cluster = self.given, self.cluster
        if not goal.pending:
            return None
        if kind := unlisted_kind(given, goal):
            certain = before_attempt(given, goal, "no-scheduler" if kind == "PodGroup" else "quorum")
            unknown = Finding("unknown", f"{kind} objects could not be listed, so the model cannot place it.")
            return _answer(given, goal, certain or unknown, name, pods)
        if given.is_partial:
            summary = "the nodes, or the pods of other namespaces, were not read, so the model cannot place it."
            finding = before_attempt(given, goal, "gated") or Finding("unknown", summary)
        elif absent := left_out(given, goal):
            finding = absent
        elif never_created(given, goal.job, goal.pending):
            finding = blame_controller(given, goal)
            if goal.is_met(cluster.jobs.index, cluster.jobs):
                finding.details.append("The model would start it now if they existed.")
            elif (job := cluster.jobs.by_name.get(goal.job.name)) and (later := cluster.jobs.goal(job)).pending:
                if (then := diagnose(cluster, later)).cause:
                    finding.details.append(f"Once they exist, the next cause is {then.cause}: {then.summary}")
        elif is_observed(given, goal.job) and goal.is_met(cluster.jobs.index, cluster.jobs):
            finding = disagreement(self.as_read, goal, victims_of(cluster, [goal.job], pods))
        else:
            return None
        return _answer(given, goal, finding, name, pods)

    def _completed(self, answer: Answer, goal: Goal, pods: list[Pod]) -> Answer:
        """Add the evidence from outside the model to the answer: obstacles, warnings, caveats and cluster reports."""
        given, job = self.given, goal.job
        hindrances = obstacles(given, job)
        if hindrances and answer.state == "running":
            answer = evolve(answer, summary="The model starts it, but a cluster would keep it waiting.")
        first = filter(None, (bypassed_gang(given, job), *hindrances, too_few_bound(given, self.cluster, job)))
        details = (*first, *answer.details, *surprises(self.cluster, goal, waits=bool(answer.cause)))
        answer = evolve(answer, details=details, not_modelled=self._not_modelled(goal, pods), titles=given.titles)
        if is_observed(given, job):
            answer = self._as_observed(answer, goal, pods)
        else:
            answer = evolve(answer, details=(*details, *only_in_model(given, self.cluster, answer.cause)))
        return evolve(answer, beside_the_point=given.caveats.beside_the_point(answer))

    def _not_modelled(self, goal: Goal, pods: list[Pod]) -> tuple[str, ...]:
        rules = self.given.caveats.of(pods, () if pods else goal.job.groups)
        if goal.pending and (name := goal.pending[0].scheduler_name) in self.coschedulers:
            like = self.given.engine.config.profiles[0].scheduler_name
            rules = (f"the profile of {name}: that of {like} is assumed; give yours with -c", *rules)
        if self.as_read.lacks_volumes:
            read = [self.as_read.pods[pod.key] for pod in pods if pod.key in self.as_read.pods]
            rules = tuple(dict.fromkeys((*rules, *self.as_read.caveats.of_volumes(read))))
        return rules

    def _as_observed(self, answer: Answer, goal: Goal, pods: list[Pod]) -> Answer:
        """For a job of a dump, the state and the counts are the cluster's, not the model's."""
        given = self.given
        bound = sum(map(given.jobs.is_bound, pods))
        stuck = stuck_pods(given, pods)
        return evolve(
            answer,
            state=answer.state if answer.state == "finished" else state_of(bound - len(stuck), len(pods)),
            bound=bound,
            pods=len(pods),
            details=(*answer.details, *notes(given, self.cluster, pods, answer.cause)),
            observed=True,
            not_modelled=(*answer.not_modelled, *unread_usage(given, goal)),
            reported=reports(given, goal, stuck) if answer.cause else (),
        )

    def _simulated(self, name: str, named: list[Job], part: EntityKey | None, before: list[Pod]) -> Answer:
        cluster, jobs = self.cluster, self.cluster.jobs
        pods = [cluster.pods[pod.key] for pod in before if pod.key in cluster.pods]
        if before and not pods:
            failures = tuple(failure_lines(cluster, before))
            by = next(filter(None, (cluster.engine.evicted.get(pod.key) for pod in before)), None)
            summary = f"The scheduler evicts it for {by}." if by else "It ends with an evicted pod of its job."
            return Answer(name, "evicted", 0, len(before), summary=summary, details=failures)
        victims = victim_lines(self.given, cluster, named, pods)
        waiting = [job for each in named if (job := jobs.by_name.get(each.name)) and jobs.waits(job)]
        if not waiting or (pods and not jobs.pending(pods)):
            answer = _running(cluster, name, pods)
            return evolve(answer, details=(*victims, *kueue.lines_of_running(cluster, named[0])))
        goal = jobs.goal(waiting[0], part)
        finding = diagnose(cluster, goal)
        finding.details += [*victims, *_scope_lines(cluster, goal, named, waiting, part)]
        prover = Prover(self.given, cluster.engine, goal)
        remedies, next_cause = search_remedies(cluster, finding, prover, part)
        finding.details += next_cause
        return evolve(
            _answer(cluster, goal, finding, name, pods),
            remedies=tuple(evolve(remedy, assumes=self.assumed) for remedy in remedies),
            trials=prover.trials,
            forecast=self._forecast(goal, finding),
        )

    def _forecast(self, goal: Goal, finding: Finding) -> Forecast | None:
        """When the job would start by itself.

        None if the scheduler does not try the job at all, since the end of other jobs cannot help it then.
        """
        if finding.cause is not None and not finding.needed:
            return None
        start = forecast(self.given, self.cluster, goal)
        if start.starts_in_seconds is not None:
            return start
        if finding.cause == "pod-too-large":
            return evolve(start, reason="it fits no node, whichever jobs end")
        if finding.needed and never_admits(self.cluster, finding.needed, finding.attempt):
            return evolve(start, reason="its queue refuses it, whichever jobs end")
        return start


def _scope_lines(
    cluster: Cluster, goal: Goal, named: list[Job], waiting: list[Job], part: EntityKey | None
) -> Iterator[str]:
    """Detail lines that say which job is answered for, when the user has named a workload or a part of a job."""
    gangs = [job for job in named if job.pods] or named  # an old ReplicaSet leaves an empty group
    if len(gangs) > 1:
        count = sum(bool(job.pods) for job in waiting) or len(waiting)
        noun = "gangs" if goal.job.root else "parts"
        yield f"Waiting: {count} of its {len(gangs)} {noun}. This answer is for {goal.job.name}."
    elif part is not None and goal.job.root not in (None, part):
        yield f"It is scheduled as part of {goal.job.name}."
    if goal.job.root is None and cluster.jobs.is_stalled(goal.job):
        yield "It is no gang, so its bound pods keep their resources while the others wait."


def groups_with_pods(engine: Simulator) -> set[EntityKey | None]:
    return {pod.group_key for pod in Inspector(engine.core).pods.values()}


def waiting_jobs(
    cluster: Cluster, had_pods: Container[EntityKey | None], namespace: str | None = None
) -> dict[Job, Answer]:
    """The cause of every job that waits now, in name order, without remedies.

    ``had_pods`` are the groups that had pods before the run. If such a group is empty now, it was evicted and does not
    wait.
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
            # Reuse only a plain `capacity` finding for equal pods. Other findings may name the pod.
            if finding.cause == "capacity" and not finding.details:
                alike[key] = finding
            answers[job] = _answer(cluster, goal, finding, name, job.pods)
    return answers


def _likeness(job: Job) -> Hashable:
    """A cache key that is equal for lone pods that differ only in name. A full cluster may have thousands."""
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


def _running(cluster: Cluster, name: str, pods: list[Pod]) -> Answer:
    bound = sum(map(cluster.jobs.is_bound, pods))
    if not bound:
        return Answer(name, "finished", 0, len(pods), summary="Its pods have ended or are being deleted.")
    nodes = sorted({cluster.view.node_of(pod) for pod in pods} - {""})
    if all(pod.deleting for pod in pods):
        return Answer(name, "running", bound, len(pods), summary="All its pods are being deleted, and none is new.")
    head = "Nothing waits for the scheduler" if any(map(is_starting, pods)) else "Nothing waits"
    return Answer(name, "running", bound, len(pods), summary=f"{head}: it is on {listed(nodes)}.")
