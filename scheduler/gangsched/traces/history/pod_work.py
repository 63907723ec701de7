"""Works out the duration of each pod of a history, and the recorded times that its replay is compared with."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Iterable, Mapping, Sequence
from math import inf
from statistics import median_high

from attrs import define, evolve, frozen

from gangsched.manifests.reading.own_annotations import DURATION, RAN_ON, TIME_TO_STOP
from gangsched.traces.history.estimates import Work, estimate, size_of
from gangsched.traces.history.lives import DELETED, Life
from gangsched.traces.history.owners import is_service, kueues_job_of, kueues_queue_of, submission_of
from gangsched.traces.history.timeline import Assumptions, Recorded, Timeline
from gangsched_framework.gpus import GPU
from gangsched_framework.objects import DEFAULT_QUEUE, QUEUE_NAME, EntityKey, Pod, PodGroup

_Queues = Mapping[EntityKey | None, str]
"""The queue of each PodGroup. The pods of a Volcano Job do not have it."""


@frozen(kw_only=True)
class Evidence:
    """The facts that a cluster's history gives about its pods, in addition to the pods' own events.

    Attributes:
        end: The time at which the history ends.
        timelines: For each pod's uid, what other objects (such as a Kueue Workload) record about the pod's earlier
            runs and about when it stopped running.
        awaits_admission: A function that takes a stopped pod and the time when it stopped. It returns whether the pod's
            job now waits to start again.
    """

    end: int
    timelines: Mapping[str, Timeline] = {}
    awaits_admission: Callable[[Pod, int], bool] = lambda _pod, _stopped: False


@define(eq=False)
class PodWork:
    """How long one pod of a cluster's history needs to run, and when it really arrived, started and ended.

    If the pod was stopped and its controller created a replacement, the replacement's run counts towards this same
    record. ``duration`` is in nanoseconds, and is None if the pod never ends.
    """

    life: Life
    timeline: Timeline
    duration: int | None
    is_estimated: bool = False
    time_to_stop: int | None = None

    def annotations(self, arrival: int) -> dict[str, str]:
        """Return the annotations that tell a replay how long this pod runs and how long it waited in reality.

        ``arrival`` is the time at which the pod arrives in the replay. The real waiting time is counted from then, so
        that it can be compared with the simulated one.
        """
        recorded: Recorded = self.timeline.recorded(is_estimated=self.is_estimated)
        texts = recorded.later_by(self.timeline.came - arrival).annotations()
        if self.duration is not None:
            texts[DURATION] = f"{self.duration}ns"
            if ran_on := self.life.last_run.ran_on:
                texts[RAN_ON] = ran_on
        if self.time_to_stop is not None:
            texts[TIME_TO_STOP] = f"{self.time_to_stop}ns"
        return texts


def work_of_pods(
    lives: Sequence[Life], groups: Iterable[PodGroup], evidence: Evidence, assumptions: Assumptions
) -> dict[Life, PodWork]:
    """Return a dict that gives the duration and the recorded times of each pod submitted in a cluster's history.

    A pod that was created to replace another pod has no entry. Its run counts towards the original pod's entry.
    """
    queues: _Queues = {group.key: group.annotations.get(QUEUE_NAME, "") for group in groups}
    works = {life: _work(life, evidence, assumptions) for life in lives if not life.is_replacement}
    jobs = _by_job(works.values())
    _estimate(jobs, queues, evidence.end, assumptions)
    _note_times_to_stop(jobs)
    return works


def _by_job(works: Iterable[PodWork]) -> list[list[PodWork]]:
    """Group the pods by job, and return one list of pods for each job.

    Pods without a controller are grouped by the name of their PodGroup. If such a pod arrives after all earlier pods of
    that PodGroup have ended, the pod counts as the start of a new job.
    """
    jobs: list[list[PodWork]] = []
    latest: dict[object, tuple[list[PodWork], float]] = {}  # the job of each key, and until when it has pods
    for work in works:
        submission = kueues_job_of(work.life.pod)[1] or submission_of(work.life.pod)
        key = submission or work.life.pod.group_key or work
        pods, until = latest.get(key, ([], 0))
        if not pods or (not submission and until < work.timeline.came):
            jobs.append(pods := [])
        pods.append(work)
        latest[key] = pods, max(until, inf if work.timeline.ended is None else work.timeline.ended)
    return jobs


def _work(life: Life, evidence: Evidence, assumptions: Assumptions) -> PodWork:
    *earlier, last = life.runs()
    pod, stopped = life.pod, last.interrupted
    is_between_runs = stopped is not None and last.bound is not None and evidence.awaits_admission(pod, stopped)
    if is_between_runs:
        earlier.append(last)
    line = evolve(evidence.timelines.get(pod.uid) or Timeline(came=0, seen_until=evidence.end), came=life.arrived)
    if ran := [run for run in earlier if run.bound is not None]:
        line.evictions, line.first_started = len(ran), ran[0].bound
        line.earlier_runs = sum(run.duration or 0 for run in ran)
    if not is_between_runs:
        line.started, line.ended = last.bound, last.ended
    # A job restarts from the beginning, unless the user knows better. For a service, the runs add up.
    resumes = assumptions.resumes or is_service(pod)
    if last.duration is not None and not is_between_runs:  # a user may have written it, so it needs no start
        return PodWork(life, line, last.duration + resumes * (line.earlier_runs or 0))
    if is_service(pod) or last.withdrawal is not None:
        return PodWork(life, line, None)
    is_leaving = last.interruption == DELETED and last.bound is not None and not is_between_runs
    return PodWork(life, line, max(1, line.ran(resumes=resumes)), is_estimated=not is_leaving)


def _estimate(jobs: Iterable[Sequence[PodWork]], queues: _Queues, end: int, assumptions: Assumptions) -> None:
    """Set an estimated duration on each pod that had not finished when the cluster's history ended.

    The unfinished pods of one job usually get the same duration, because those pods work together.
    """
    unfinished_of: dict[Work, list[PodWork]] = {}
    for pods in jobs:
        ending = [each for each in pods if each.duration is not None and not is_service(each.life.pod)]
        unfinished = _without_own_example(ending)
        # A pod that ran before the history began shows only a part of its duration.
        shows_duration = not any(each.is_estimated or each.life.pod.node_name for each in ending)
        if unfinished or (ending and shows_duration):
            ran = max(each.timeline.ran(resumes=assumptions.resumes) for each in unfinished) if unfinished else 0
            longest = ran if unfinished else max(each.duration or 0 for each in ending)
            unfinished_of[_job(ending, queues, longest, has_ended=not unfinished)] = unfinished
    estimate(list(unfinished_of), end, assumptions.seed)
    for job, unfinished in unfinished_of.items():
        for each in unfinished:
            each.duration = job.duration


def _without_own_example(pods: Sequence[PodWork]) -> list[PodWork]:
    """Estimate how long a Job's unfinished pods run, where possible, and return the pods that still need an estimate.

    The estimate is the median duration of the Job's finished pods that ran longer than the unfinished pod has so far.
    It is stored on the pod.

    A pod gets this estimate only if there is such a finished pod, and if the Job created the pod after an earlier pod
    had ended. That happens in a Job with more completions than parallelism, or after a pod has failed.
    """
    own = sorted(each.duration or 0 for each in pods if not each.is_estimated and not each.life.last_run.interruption)
    others = []
    for each in (each for each in pods if each.is_estimated):
        longer = bisect_right(own, each.duration or 0)
        if longer < len(own) and each.life.is_later_pod:
            each.duration = own[(longer + len(own)) // 2]
        else:
            others.append(each)
    return others


def _job(pods: Sequence[PodWork], queues: _Queues, ran: int, *, has_ended: bool) -> Work:
    first = pods[0].life.pod
    requests = [each.life.pod.incoming.requested for each in pods if not each.life.is_later_pod]
    size = size_of(sum(each.get(GPU) for each in requests), sum(each.milli_cpu for each in requests))
    # A LocalQueue belongs to one namespace, and a Queue of Volcano to the cluster.
    of_volcano = "" if kueues_queue_of(first) else queues.get(first.group_key) or first.annotations.get(QUEUE_NAME)
    queue = of_volcano if of_volcano and of_volcano != DEFAULT_QUEUE else (first.namespace, kueues_queue_of(first))
    name = first.workload[1] if first.workload else first.name
    return Work(f"{first.namespace}/{name}", queue, size, ran, has_ended)


def _note_times_to_stop(jobs: Sequence[Sequence[PodWork]]) -> None:
    """Set ``time_to_stop`` on each pod, which is how long the pod takes to terminate after an eviction.

    A pod gets its own recorded termination time if there is one. Otherwise the pod gets the median of the times
    recorded in its job. If the job has no recorded times either, the pod gets the median over all pods.
    """

    def observed(pods: Iterable[PodWork]) -> list[int]:
        return [run.time_to_stop for each in pods for run in each.life.runs() if run.time_to_stop is not None]

    if not (of_all := observed(each for pods in jobs for each in pods)):
        return
    usual = median_high(of_all)
    for pods in jobs:
        of_job = median_high(observed(pods) or [usual])
        for each in pods:
            each.time_to_stop = median_high(observed([each]) or [of_job])
