"""Gangs that only the labels or annotations of their pods declare. The model schedules such pods one by one."""

from __future__ import annotations

from typing import NamedTuple

from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.dumps.observations import KUEUE_API, KUEUE_POD_GROUP
from gangsched.manifests.reading.marks import KUEUE_QUEUE
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched.why.wording import counted, listed
from gangsched_framework.objects import Pod

_MINIMUM_KEYS = {
    "pod-group.scheduling.sigs.k8s.io/name": "pod-group.scheduling.sigs.k8s.io/min-available",
    "gang.scheduling.koordinator.sh/name": "gang.scheduling.koordinator.sh/min-available",
    KUEUE_POD_GROUP: "kueue.x-k8s.io/pod-group-total-count",
}
"""The label or annotation that names a gang -> the one that holds the gang's minimum."""
_COMPARED = 64


class Gang(NamedTuple):
    name: str
    key: str
    minimum: int
    pods: list[Pod]


def _gang(cluster: Cluster, job: Job) -> Gang | None:
    if job.root is not None or not job.pods:
        return None
    marks = {**job.pods[0].annotations, **job.pods[0].labels}
    for name_key, key in _MINIMUM_KEYS.items():
        name, count = marks.get(name_key), marks.get(key, "")
        if name and count.isascii() and count.isdigit() and len(count) < 10:
            pods = cluster.pods_by_mark(name_key).get((job.pods[0].namespace, name), [])
            return Gang(name, key, int(count), pods)
    return None


def fellows(cluster: Cluster, job: Job) -> list[Pod]:
    """All pods of the job's labelled gang, each of which may be a job to the model. [] if it has none."""
    gang = _gang(cluster, job)
    return [] if gang is None else gang.pods


def pod_group_of_kueue(cluster: Cluster, job: Job) -> Gang | None:
    gang = _gang(cluster, job)
    return gang if gang is not None and gang.key.startswith(KUEUE_API) else None


def discord(given: Cluster, job: Job) -> str:
    """A sentence if the pods of a group of Kueue differ in what they must agree on. Kueue then makes no Workload."""
    if (gang := pod_group_of_kueue(given, job)) is None:
        return ""
    for key in (gang.key, KUEUE_QUEUE):
        # Each member is compared with the first few, so that a list of a large group takes no quadratic time.
        values = {pod.labels.get(key, pod.annotations.get(key)) for pod in (*job.pods, *gang.pods[:_COMPARED])}
        if len(written := sorted(filter(None, values))) > 1:
            return (
                f"The pods of its group {gang.name} disagree on {key}: {listed(written)}. Give them all the same value."
            )
    return ""


def too_few_pods(given: Cluster, job: Job) -> str:
    gang = _gang(given, job)
    if gang is None or len(gang.pods) >= gang.minimum or any(p.node_name and has_server_uid(p) for p in gang.pods):
        return ""
    text = f"Its gang {gang.name} has {counted(len(gang.pods), 'pod')}, and {gang.key} asks for {gang.minimum}."
    return (
        text
        if gang.key.startswith(KUEUE_API)
        else f"{text} A scheduler without the plugin for that key ignores the minimum."
    )


def too_few_bound(given: Cluster, after_run: Cluster, job: Job) -> str:
    """A warning if the model binds only a part of a labelled gang, or ''.

    Kueue's groups get none: Kueue admits a whole group, but the scheduler still binds its pods one by one.
    """
    gang = _gang(given, job)
    if gang is None or gang.key.startswith(KUEUE_API) or len(gang.pods) < gang.minimum:
        return ""
    bound = sum(pod.key in after_run.engine.bindings for pod in gang.pods)
    if not 0 < bound < gang.minimum or any(pod.node_name for pod in gang.pods):
        return ""
    return f"A scheduler that honours {gang.key} binds no pod: only {bound:,} of the {gang.minimum:,} fit."
