"""Gives the jobs of an event trace the form that the job-level path plays."""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Sequence

from gangsched.host.jobs.index import workload_name
from gangsched.replay.job_level.events.allowed import checked_size
from gangsched.replay.job_level.events.reader import ListedJob, TraceJobs
from gangsched.replay.job_level.jobs import Arrivals, Job, Members
from gangsched.replay.job_level.shapes import Shape, Shapes, arrange, node_rules_in
from gangsched.replay.results.records import JobRecord
from gangsched.traces.annotations import tidied
from gangsched_framework.durations import DURATION, FOREVER, SECOND, TIME_LIMIT, duration_of, estimate_of
from gangsched_framework.gpus import GPU
from gangsched_framework.job_times import runs_as_a_whole
from gangsched_framework.objects import DEFAULT_QUEUE, QUEUE_NAME, CompositePodGroup, Group, Pod, PodGroup


def arrivals_of_events(trace: TraceJobs, shapes: Shapes, job_class: type[Job]) -> Arrivals:
    known: dict[Hashable, Shape] = {}
    jobs = []
    for listed in trace.jobs:
        members = _members_of(listed)
        sizes = [checked_size(listed.pods[number].spec) for number in members.numbers]
        needs = (node_rules_in(listed.pods[0].spec), *sizes)
        if needs not in known:
            known[needs] = shapes.of(listed.pods, members.numbers)
        jobs.append(_job_of(listed, members, known[needs], job_class))
    arrange(list(known.values()))
    # The engine lists the gangs before the lone pods. Of the whole jobs of one time, the trees come last.
    gangs = [gang for job in jobs for gang in job.gangs or (job,)]
    return Arrivals(
        header=trace.header,
        jobs=jobs,
        gang_records=sorted(gangs, key=lambda gang: gang.kind == "pod"),
        whole_records=sorted(jobs, key=lambda job: (job.created, bool(job.gangs), job.kind == "pod")),
        has_later=trace.has_later_events,
        cluster_events=len(trace.cluster),
    )


def _members_of(listed: ListedJob) -> Members:
    root, pods = listed.root, listed.pods
    gangs = [obj.name for obj in listed.objects if isinstance(obj, PodGroup)]
    groups = [(PodGroup.kind, name) for name in sorted(gangs)]
    if isinstance(root, CompositePodGroup):
        groups.insert(0, (root.kind, root.name))
    # A cycle tries the gangs by name, and then each gang's pods in the order of their creation.
    numbers = sorted(range(len(pods)), key=lambda number: pods[number].group_name)
    gang_numbers = {name: number for number, name in enumerate(gangs)}
    return Members(
        root=groups[0] if groups else ("pod", root.name),
        groups=groups,
        pods=[pods[number].name for number in numbers],
        numbers=numbers,
        gang_numbers=[gang_numbers.get(pods[number].group_name, 0) for number in numbers],
        events=len(listed.objects) + listed.namespaces,
        is_tidied=isinstance(root, PodGroup) and tidied(root),
        pods_name_queue=QUEUE_NAME in pods[0].annotations,
        is_evicted_as_group=isinstance(root, Group) and root.disruption_mode == "all",
        root_has_duration=runs_as_a_whole(root),
    )


def _job_of(listed: ListedJob, members: Members, shape: Shape, job_class: type[Job]) -> Job:
    root, first = listed.root, listed.pods[0]
    queue = root.annotations.get(QUEUE_NAME)
    duration = min(duration_of(root), duration_of(first))
    job = job_class(
        kind="pod" if isinstance(root, Pod) else "gang",
        key=_key_of(root),
        name="",
        row=None,
        queue=queue or DEFAULT_QUEUE,
        own_queue=queue,
        priority=first.priority,
        pods=len(listed.pods),
        minimum=1 if isinstance(root, Pod) else root.required,
        gpus=shape.requests.get(GPU),
        milli_cpu=shape.requests.milli_cpu,
        duration=None if duration == FOREVER else duration,
        recorded_wait=None,
        extra=(),
        created=listed.time,
        workload=workload_name(root) if root.workload else "",
        shape=shape,
        time_limit=estimate_of(first) if TIME_LIMIT in first.annotations else duration,
        stem=f"{root.namespace}/",
        members=members,
        arrival=listed.time // SECOND * SECOND,
    )
    if isinstance(root, CompositePodGroup):
        job.name = root.name
        job.root = job.key
        job.gangs = list(_gangs_of_tree(job, listed))
    return job


def _key_of(root: Group | Pod) -> str:
    """Return the key that the engine gives the job's record."""
    if isinstance(root, PodGroup):
        return root.key.full_name
    return str(root.entity_key if isinstance(root, Pod) else root.key)


def _gangs_of_tree(tree: Job, listed: ListedJob) -> Iterator[JobRecord]:
    pods_by_gang: dict[str, list[Pod]] = {}
    for pod in listed.pods:
        pods_by_gang.setdefault(pod.group_name, []).append(pod)
    for group in listed.objects:
        if isinstance(group, PodGroup):
            yield _gang_of(tree, group, pods_by_gang[group.name])


def _gang_of(tree: Job, group: PodGroup, pods: Sequence[Pod]) -> JobRecord:
    names_queue = tree.queue != DEFAULT_QUEUE or QUEUE_NAME in group.annotations or QUEUE_NAME in pods[0].annotations
    return JobRecord(
        kind="gang",
        key=group.key.full_name,
        name="",
        row=None,
        queue=tree.queue,
        own_queue=tree.queue if names_queue else None,
        priority=tree.priority,
        pods=len(pods),
        minimum=len(pods),
        gpus=sum(pod.incoming.requested.get(GPU) for pod in pods),
        milli_cpu=sum(pod.incoming.requested.milli_cpu for pod in pods),
        duration=tree.duration if DURATION in pods[0].annotations else None,
        recorded_wait=None,
        extra=(),
        created=tree.created,
        root=tree.root,
        tree=tree,
    )
