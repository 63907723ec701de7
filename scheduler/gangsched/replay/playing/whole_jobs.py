"""Marks the pods of a history that are one job although they are not one gang, so that the results count them once."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

from attrs import evolve

from gangsched.host.jobs.owners import belongs_to_node, owner_keys
from gangsched.host.kueue.pod_sets import kind_of, workload_key_of
from gangsched.manifests.reading.own_annotations import SHOWN_QUEUE, STARTS_JOB, WHOLE_JOB
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.replay.playing.kueue_jobs import first_pods, parents_in, root_of
from gangsched.traces.events import Identity, TraceEvent
from gangsched.traces.history.owners import kueues_job_of, kueues_queue_of, submission_of
from gangsched_framework.job_rules import VOLCANO_JOB_NAME
from gangsched_framework.objects import Pod


def with_whole_jobs(events: Sequence[TraceEvent], kinds: WorkloadKinds) -> Iterator[TraceEvent]:
    """Yield the trace's events, after annotating the pods with the names of their jobs and LocalQueues.

    The replay's results normally count each gang, and each pod outside a gang, as one job. A Kueue Workload or a
    Volcano Job may consist of several of those. The annotations let the results count it only once.
    """
    pods = {at: event.obj for at, event in enumerate(events) if event.verb == "add" and isinstance(event.obj, Pod)}
    jobs = _scattered(_jobs(pods, kinds), pods, events)
    first, queues = first_pods(events, jobs), _queue_names(pods)
    sizes = Counter(jobs[position] for position in first)
    marks: dict[Identity, dict[str, str]] = {}
    for position, event in enumerate(events):
        if isinstance(pod := event.obj, Pod):
            if position in pods:
                own = {
                    WHOLE_JOB: jobs.get(position),
                    STARTS_JOB: str(sizes[jobs[position]]) if position in first else None,
                    SHOWN_QUEUE: queues.get((pod.namespace, kueues_queue_of(pod))),
                }
                marks[event.identity] = {key: text for key, text in own.items() if text}
            if known := marks.get(event.identity):
                event = evolve(event, obj=evolve(pod, annotations={**pod.annotations, **known}))
        yield event


def _jobs(pods: dict[int, Pod], kinds: WorkloadKinds) -> dict[int, str]:
    """Return a map from the position of each pod's event in the trace to the key of the pod's job.

    If a later job reuses an earlier job's name, the later job's key gets a suffix such as ``#2``.
    """
    submissions: defaultdict[str, dict[str, int]] = defaultdict(dict)
    jobs = {}
    for position, pod in pods.items():
        if belongs_to_node(pod) or not (kueues_queue_of(pod) or VOLCANO_JOB_NAME in pod.annotations):
            continue
        key, uid = kueues_job_of(pod)
        if not key:
            key, uid = workload_key_of(kinds, pod, next(reversed(owner_keys(pod)), "")), submission_of(pod)
        if kind_of(key) != "Pod":
            known = submissions[key]
            number = known.setdefault(uid if kind_of(key) != "Workload" else "", len(known) + 1)
            name = f"{kind_of(key).lower()}/{key.partition('/')[2]}"
            jobs[position] = f"{name}#{number}" if number > 1 else name
    return jobs


def _scattered(jobs: dict[int, str], pods: dict[int, Pod], events: Sequence[TraceEvent]) -> dict[int, str]:
    """Return the pods of those jobs that consist of several separately scheduled pods or groups.

    Like ``jobs``, the result maps a pod's position in the trace to the key of the pod's job. The caller annotates these
    pods, so that the replay's results count each job once. A job that is one pod, one PodGroup or one tree of groups is
    omitted, because the results already count such a job once.
    """
    parents = parents_in(events)
    rows: defaultdict[str, set[object]] = defaultdict(set)
    for position, job in jobs.items():
        group = pods[position].group_key
        rows[job].add(position if group is None else root_of(group, parents))
    return {position: job for position, job in jobs.items() if len(rows[job]) > 1}


def _queue_names(pods: dict[int, Pod]) -> dict[tuple[str, str], str]:
    """Return a map from each LocalQueue's (namespace, name) to the name shown in the replay's results.

    The shown name is ``NAMESPACE/NAME`` if several namespaces have a LocalQueue of that name, and ``NAME`` otherwise.
    """
    namespaces: defaultdict[str, set[str]] = defaultdict(set)
    for pod in pods.values():
        if queue := kueues_queue_of(pod):
            namespaces[queue].add(pod.namespace)
    return {
        (namespace, queue): f"{namespace}/{queue}" if len(own) > 1 else queue
        for queue, own in namespaces.items()
        for namespace in own
    }
