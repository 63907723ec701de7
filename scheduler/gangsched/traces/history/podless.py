"""Builds the pods of a job that has none in its history, because Kueue or Volcano had not admitted it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any

from gangsched.documents.errors import found, missing
from gangsched.manifests.kueue.workload import PodSetView, WorkloadView
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.marks import KUEUE_QUEUE
from gangsched.manifests.reading.unchecked import items_at, text_at
from gangsched.traces.history.workload_timeline import whole
from gangsched.traces.tables.jobs import MOST_PODS
from gangsched_framework.errors import InputError
from gangsched_framework.job_rules import VOLCANO_JOB_NAME
from gangsched_framework.objects import Pod, PodGroup
from gangsched_framework.policies import TASK_NAME
from gangsched_framework.quantity import UNIT
from gangsched_framework.task_minimums import task_of
from gangsched_framework.volcano.tiers import VOLCANO

WORKLOAD = "kueue.x-k8s.io/workload"
"""The annotation in which Kueue names a pod's Workload, unless its feature gate TopologyAwareScheduling is off."""
GROUP_NAME = "scheduling.k8s.io/group-name"
_OF_QUOTAS = ("requests.", "limits.", "count/")
"""Volcano's controller also lists each resource under the names that a ResourceQuota uses."""


def pod_counts(pod_sets: Sequence[PodSetView]) -> list[int]:
    """Return the number of pods in each pod set of Kueue's Workload. Raises InputError for a bad count."""
    counts = []
    for index, pod_set in enumerate(pod_sets):
        try:
            count = whole(pod_set.raw, "count", most=MOST_PODS)
        except InputError as problem:
            raise problem.under("spec", "podSets", index) from None
        counts.append(1 if count is None else count)
    if not counts:
        raise missing("podSets", "a list of pod sets").under("spec")
    if sum(counts) > MOST_PODS:
        raise found(f"{sum(counts):,} pods", f"at most {MOST_PODS:,} in one Workload", "spec", "podSets")
    return counts


def pods_of_workload(workload: Raw) -> Iterator[Raw]:
    """Yield the manifests of the pods that the Workload's job would create. Raises InputError for a bad pod set."""
    view = WorkloadView(workload)
    labels = {KUEUE_QUEUE: view.local_queue} if view.local_queue else {}
    annotations = {WORKLOAD: text_at(workload, "metadata", "name")}
    pod_sets = zip(view.pod_sets, pod_counts(view.pod_sets), strict=True)
    for number, (pod_set, count) in enumerate(pod_sets):
        if not items_at(pod_set.spec, "containers"):
            raise missing("containers", "a list of containers").under("spec", "podSets", number, "template", "spec")
        own_labels = {**pod_set.labels, **labels}
        own_annotations = {**pod_set.annotations, **annotations}
        for index in range(count):
            yield _pod(workload, f"{number}-{index}", own_labels, own_annotations, pod_set.spec)


def pods_of_group(manifest: Raw, group: PodGroup, known: Sequence[Pod]) -> Iterator[Raw]:
    """Yield manifests for the pods that a Volcano PodGroup still needs to reach its minimum number of members.

    ``known`` holds the pods that already exist. The requests of the new pods are worked out by splitting the group's
    ``minResources`` among all required members.
    """
    if group.required > MOST_PODS:
        raise found(f"{group.required:,}", f"at most {MOST_PODS:,} pods", "spec", "minMember")
    tasks = _tasks(group)
    parts = {
        name: _parts(name, amount, tasks)
        for name, amount in (group.min_resources or {}).items()
        if name != "pods" and not name.startswith(_OF_QUOTAS)
    }
    owner = next(iter(items_at(manifest, "metadata", "ownerReferences")), None)
    of_job = {GROUP_NAME: group.name, VOLCANO_JOB_NAME: text_at(owner, "name") or group.name}
    lacking = Counter(tasks) - Counter(task_of(pod) if group.min_task_member else "" for pod in known)
    for index, task in enumerate(tasks):
        if not lacking[task]:
            continue
        lacking[task] -= 1
        requests = {name: own[index] for name, own in parts.items()}
        limits = {name: amount for name, amount in requests.items() if "/" in name}
        container = {"name": "main", "image": "unknown", "resources": {"requests": requests, "limits": limits}}
        spec = {"schedulerName": VOLCANO, "containers": [container], "priorityClassName": group.priority_class_name}
        annotations = of_job | ({TASK_NAME: task} if task else {})
        yield _pod(manifest, str(index), {}, annotations, {key: value for key, value in spec.items() if value})


def _tasks(group: PodGroup) -> list[str]:
    """Return a list with one Volcano task name for each pod that the PodGroup needs, largest task first.

    The pods need task names, because Volcano does not start a gang in which any task has fewer pods than that task's
    minimum.
    """
    count = max(1, group.required)
    by_size = sorted(group.min_task_member.items(), key=lambda item: -item[1])
    tasks = list(islice((task for task, minimum in by_size for _ in range(minimum)), count))
    return [by_size[0][0] if by_size else ""] * (count - len(tasks)) + tasks


def _parts(resource: str, total: int, tasks: Sequence[str]) -> list[str]:
    """Split the ``total`` of one resource among a gang's pods, and return each pod's request as a quantity string.

    ``tasks`` holds each pod's Volcano task name, beginning with the task that has the most pods.
    """
    unit, suffix = (UNIT // 1000, "m") if resource == "cpu" else (UNIT, "")
    amount = total // unit
    is_extended = "/" in resource
    requesting_pods = _pods_with_devices(amount, tasks) if is_extended else len(tasks)
    per_pod, remainder = divmod(amount, requesting_pods)
    requests = [per_pod + 1] * remainder + [per_pod] * (requesting_pods - remainder)
    requests += [0] * (len(tasks) - requesting_pods)
    return [f"{request}{suffix}" for request in requests]


def _pods_with_devices(devices: int, tasks: Sequence[str]) -> int:
    """Return how many of a gang's first pods share its GPUs or other devices.

    A pod usually requests a power of two. If only a split among the first task's pods gives one, the other pods are
    taken for launchers. So 16 GPUs for two workers and one launcher are split as 8, 8 and 0.
    """
    all_pods, pods_of_first_task = len(tasks), tasks.count(tasks[0])
    for pods in (all_pods, pods_of_first_task):
        per_pod, remainder = divmod(devices, pods)
        is_power_of_two = per_pod.bit_count() == 1
        if is_power_of_two and not remainder:
            return pods
    return all_pods


def _pod(of: Raw, suffix: str, labels: Raw, annotations: Raw, spec: Raw) -> Raw:
    """Return the manifest of a pod that has the same namespace and owners as the object ``of``."""
    name = f"{text_at(of, 'metadata', 'name')[:220]}-{suffix}"
    metadata: dict[str, Any] = {
        "name": name,
        "namespace": text_at(of, "metadata", "namespace") or "default",
        "uid": f"{text_at(of, 'metadata', 'uid') or name}-{suffix}",
        "labels": labels,
        "annotations": annotations,
        "ownerReferences": items_at(of, "metadata", "ownerReferences"),
    }
    if created := text_at(of, "metadata", "creationTimestamp"):
        metadata["creationTimestamp"] = created
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
