"""Which Workload and pod set a pod belongs to, as Kueue's integrations with each kind of job decide it."""

from __future__ import annotations

from collections.abc import Mapping

from attrs import frozen

from gangsched.host.kueue.workload import PodSet, Workload
from gangsched.manifests.facts import dig, text_at
from gangsched.manifests.fields import Raw
from gangsched.manifests.marks import KUEUE_QUEUE
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodSpec
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY

POD_GROUP_NAME = "kueue.x-k8s.io/pod-group-name"
_PRIORITY_CLASS = "kueue.x-k8s.io/priority-class"
_MIN_PARALLELISM = "kueue.x-k8s.io/job-min-parallelism"
_COMPLETIONS_FOLLOW = "kueue.x-k8s.io/job-completions-equal-parallelism"
_LWS_GROUP, _LWS_WORKER = "leaderworkerset.sigs.k8s.io/group-index", "leaderworkerset.sigs.k8s.io/worker-index"
_ROLE_LABELS = (
    "jobset.sigs.k8s.io/replicatedjob-name",
    "training.kubeflow.org/replica-type",
    "ray.io/group",
    "spark-role",
)
_KEEP_WHOLE_QUOTA = (
    *("JAXJob", "MPIJob", "PaddleJob", "PyTorchJob", "TFJob", "XGBoostJob"),
    *("RayCluster", "RayJob", "RayService", "SparkApplication"),
)
"""They hold their quota until the last pod has ended. The others return each pod's part."""
_ADMITTED_WHOLE = ("Job", "JobSet", "TrainJob", "StatefulSet", *_KEEP_WHOLE_QUOTA)
MANAGED_KINDS = (*_ADMITTED_WHOLE, "LeaderWorkerSet", "Deployment")
"""Kueue reads its labels on these. The pods of any other kind count one by one, if they carry the labels."""


@frozen
class Marks:
    """What a job's labels and annotations tell Kueue."""

    local_queue: str = ""
    priority_class: str = ""
    min_count: int = 0
    runs_surplus: bool = False

    def give_to(self, workload: Workload) -> None:
        workload.local_queue = self.local_queue or workload.local_queue
        workload.priority_class = self.priority_class
        workload.min_count, workload.runs_surplus = self.min_count, self.runs_surplus


def marks_of_pod(pod: Pod) -> Marks:
    return Marks(pod.labels.get(KUEUE_QUEUE, ""), pod.labels.get(_PRIORITY_CLASS, ""))


def marks_of(manifest: Raw) -> Marks:
    labels, annotations = dig(manifest, "metadata", "labels"), dig(manifest, "metadata", "annotations")
    minimum = text_at(annotations, _MIN_PARALLELISM) if manifest.get("kind") == "Job" else ""
    has_completions = dig(manifest, "spec", "completions") is not None
    return Marks(
        text_at(labels, KUEUE_QUEUE),
        text_at(labels, _PRIORITY_CLASS),
        int(minimum) if minimum.isdecimal() and len(minimum) < 10 else 0,
        has_completions and text_at(annotations, _COMPLETIONS_FOLLOW).lower() != "true",
    )


def workload_key_of(pod: Pod, owner: str) -> str:
    """``owner`` is the key of the job whose labels count, or '' if the pod's own do."""
    kind = owner.partition("/")[0]
    if kind in _ADMITTED_WHOLE:
        return owner
    if kind == "LeaderWorkerSet":
        return f"{owner}-{pod.labels.get(_LWS_GROUP, '0')}"
    return f"Pod/{pod.key}"


def returns_quota_by_pod(workload: Workload) -> bool:
    return workload.key.partition("/")[0] not in _KEEP_WHOLE_QUOTA


def pod_set_for(workload: Workload, labels: Mapping[str, str], spec: PodSpec) -> PodSet:
    """The Workload's pod set for such a pod. It is added if there is none."""
    role = next((labels[name] for name in _ROLE_LABELS if name in labels), "")
    if labels.get(_LWS_WORKER) == "0":
        role = "leader"
    for pod_set in workload.pod_sets:
        if pod_set.role == role and (pod_set.spec is spec or pod_set.requests == requests_of(spec)):
            return pod_set
    workload.pod_sets.append(PodSet(role, spec, requests_of(spec)))
    return workload.pod_sets[-1]


def requests_of(spec: PodSpec) -> dict[str, int]:
    requested = spec.requests.requested
    names = (CPU, MEMORY, EPHEMERAL_STORAGE, *sorted(requested.scalars))
    return {name: amount for name in names if (amount := requested.get(name))}
