"""Tells Kueue which pods of a history form one job.

A history has no submission of a whole job: its pods arrive one by one, and two jobs may have one name. Without this,
Kueue would admit the first pod alone, and evict it when the next one comes.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence

from attrs import evolve

from gangsched.host.jobs.owners import belongs_to_node, owner_keys
from gangsched.host.kueue.pod_sets import kind_of, workload_key_of
from gangsched.manifests.reading.marks import KUEUE_QUEUE
from gangsched.manifests.reading.own_annotations import JOB, JOB_SIZE, LAST_PODS
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.traces.events import Identity, TraceEvent
from gangsched.traces.history.owners import CONTROLLER_DELAY, is_service, kueues_job_of, submission_of
from gangsched.traces.history.timeline import Recorded
from gangsched_framework.durations import FOREVER, SECOND, duration_of
from gangsched_framework.objects import EntityKey, Group, Pod


def with_jobs_named(events: Sequence[TraceEvent], kinds: WorkloadKinds) -> Iterator[TraceEvent]:
    """Annotate each pod with the key of its Workload, and a job's first and last pods with their numbers."""
    jobs = _jobs(events, kinds)
    first = first_pods(events, jobs)
    sizes = Counter(jobs[position] for position in first)
    last = _last_pods(events, jobs, kinds)
    marks: dict[Identity, dict[str, str]] = {}
    for position, event in enumerate(events):
        if isinstance(pod := event.obj, Pod):
            if event.verb == "add":
                job = jobs.get(position, "")
                size = {JOB_SIZE: str(sizes[job])} if position in first else {}
                marks[event.identity] = {JOB: job, **size} if job else {}
                if position in last:
                    marks[event.identity][LAST_PODS] = str(last[position])
            if own := marks.get(event.identity):
                event = evolve(event, obj=evolve(pod, annotations={**pod.annotations, **own}))
        yield event


def _jobs(events: Sequence[TraceEvent], kinds: WorkloadKinds) -> dict[int, str]:
    """The key of the Workload for each event that adds a pod, by its position. A reused name gets a number."""
    parents = parents_in(events)
    submissions: defaultdict[str, dict[str, int]] = defaultdict(dict)
    groups_named: Counter[str] = Counter()
    jobs = {}
    for position, event in enumerate(events):
        if event.verb == "add" and isinstance(event.obj, Group):
            groups_named[str(event.obj.key)] += 1
        if event.verb != "add" or not isinstance(pod := event.obj, Pod) or belongs_to_node(pod):
            continue
        if kind_of(workload_key_of(kinds, pod, "")) == "Workload":
            continue  # its labels name one of Kueue's own groups of pods
        of_owner = workload_key_of(kinds, pod, next(reversed(owner_keys(pod)), ""))
        submission = submission_of(pod)
        if kind_of(of_owner) == "Pod" and kueues_job_of(pod)[0]:  # only its Workload shows that its kind is a job
            of_owner, submission = kueues_job_of(pod)
        is_alone = kind_of(of_owner) == "Pod"
        # In a cluster, Kueue admits a job with its label whole and a Deployment pod by pod, whatever their groups.
        follows_owner = is_service(pod) or (KUEUE_QUEUE in pod.labels and not is_alone)
        if pod.group_key is not None and not follows_owner:
            key = str(root_of(pod.group_key, parents))
            number = groups_named[key]
        else:
            key, known = of_owner, submissions[of_owner]
            number = known.setdefault(submission, len(known) + 1)
        jobs[position] = f"{key}#{number}" if number > 1 else key
    return jobs


def _last_pods(events: Sequence[TraceEvent], jobs: Mapping[int, str], kinds: WorkloadKinds) -> dict[int, int]:
    """For each pod that ended within the last second of its job, by position: how many of the job's pods did.

    Kueue tries its parked Workloads a second after quota is released, so it sees these ends as one. Pods that have one
    duration are left out, because they end in one instant of the replay anyway.

    They return their quota together, when the last one ends. A replay does not otherwise model Kueue's delay.
    """
    runs: defaultdict[str, list[tuple[int, int, int]]] = defaultdict(list)
    for position, event in enumerate(events):
        if event.verb == "add" and isinstance(pod := event.obj, Pod):
            duration = duration_of(pod)
            end = FOREVER if duration == FOREVER else event.time + (Recorded.of(pod).wait or 0) + duration
            runs[jobs.get(position) or workload_key_of(kinds, pod, "")].append((end, duration, position))
    counts: dict[int, int] = {}
    for of_job in runs.values():
        job_end = max(of_job)[0]
        durations = {position: duration for end, duration, position in of_job if job_end - end <= SECOND}
        if len(set(durations.values())) > 1:
            counts |= dict.fromkeys(durations, len(durations))
    return counts


def parents_in(events: Sequence[TraceEvent]) -> dict[EntityKey, EntityKey | None]:
    return {event.obj.key: event.obj.parent_key for event in events if isinstance(event.obj, Group)}


def root_of(key: EntityKey, parents: Mapping[EntityKey, EntityKey | None]) -> EntityKey:
    seen = {key}
    while (parent := parents.get(key)) is not None and parent not in seen:
        seen.add(key := parent)
    return key


def first_pods(events: Sequence[TraceEvent], jobs: Mapping[int, str]) -> set[int]:
    """The positions of the pods that their job starts with.

    Kueue waits for all of them, so a pod that was withdrawn is none.
    """
    first: set[int] = set()
    latest_arrival: dict[str, int] = {}
    added: dict[Identity, int] = {}
    for position, event in enumerate(events):
        if event.verb == "delete" and event.identity in added:
            only_frees_name = any(each.identity == event.identity for each in events[position + 1 : position + 2])
            if not only_frees_name:
                first.discard(added.pop(event.identity))
        elif position in jobs and not event.after_pod_of:
            job = jobs[position]
            if event.time <= latest_arrival.get(job, event.time) + CONTROLLER_DELAY:
                latest_arrival[job], added[event.identity] = event.time, position
                first.add(position)
    return first
