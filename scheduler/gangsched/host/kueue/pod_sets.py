"""The rules for each kind of job: its Workloads and pod sets, when it is ready, and when it releases quota.

These are the rules of Kueue's integrations (pkg/controller/jobs).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from attrs import frozen

from gangsched.host.kueue.workload import PodSet, Workload, placement_of
from gangsched.manifests.facts import dig, text_at
from gangsched.manifests.fields import Raw
from gangsched.manifests.kueue.topology import request_in
from gangsched.manifests.marks import KUEUE_QUEUE
from gangsched.manifests.own_annotations import JOB, JOB_SIZE
from gangsched.manifests.uncreated import is_suspended
from gangsched_framework.objects import COMPOSITE_POD_GROUP, POD_GROUP, Pod
from gangsched_framework.pod_spec import PodSpec
from gangsched_framework.resources import CPU, EPHEMERAL_STORAGE, MEMORY
from gangsched_framework.task_minimums import task_of

POD_GROUP_COUNT = "kueue.x-k8s.io/pod-group-total-count"
DEFAULT_PRIORITY_CLASS = "default"
"""A WorkloadPriorityClass of this name is that of the jobs that name none."""
_POD_GROUP_NAME = "kueue.x-k8s.io/pod-group-name"
_PRIORITY_CLASS = "kueue.x-k8s.io/priority-class"
_MIN_PARALLELISM = "kueue.x-k8s.io/job-min-parallelism"
_COMPLETIONS_FOLLOW = "kueue.x-k8s.io/job-completions-equal-parallelism"
_LWS_GROUP, _LWS_WORKER = "leaderworkerset.sigs.k8s.io/group-index", "leaderworkerset.sigs.k8s.io/worker-index"
_KUBEFLOW_ROLE = "training.kubeflow.org/replica-type"
_ROLE_LABELS = ("jobset.sigs.k8s.io/replicatedjob-name", _KUBEFLOW_ROLE, "ray.io/group", "spark-role")
_KUBEFLOW_ORDER = {role: at for at, role in enumerate(("chief", "master", "launcher", "ps", "worker", "evaluator"))}
"""A Kubeflow manifest has its roles in an unordered map, so Kueue uses this fixed order."""

_OF_TRAINING_OPERATOR = ("JAXJob", "PaddleJob", "PyTorchJob", "TFJob", "XGBoostJob")
_MADE_OF_JOBS = ("JobSet", "TrainJob")
_KEEP_WHOLE_QUOTA = (
    *(*_OF_TRAINING_OPERATOR, "MPIJob", "RayCluster", "RayJob", "RayService", "SparkApplication"),
    *("StatefulSet", "LeaderWorkerSet"),
)
_MANAGED_KINDS = ("Job", *_MADE_OF_JOBS, *_KEEP_WHOLE_QUOTA, "Deployment")


@frozen
class Marks:
    """The labels, annotations and fields that Kueue reads from a job's manifest or from a pod."""

    local_queue: str = ""
    priority_class: str = ""
    """A WorkloadPriorityClass."""
    min_count: int = 0
    runs_surplus: bool = False
    job_priority_class: str = ""
    """The PriorityClass of a Kubeflow job as a whole, which outranks those of its pods."""
    has_leader_template: bool = False
    is_suspended: bool = False
    exemption: str = ""
    """Why Kueue cannot manage this kind of job in any configuration, or ''."""

    def give_to(self, workload: Workload) -> None:
        workload.local_queue = self.local_queue or workload.local_queue
        if self.priority_class or workload.priority_class != DEFAULT_PRIORITY_CLASS:
            workload.priority_class = self.priority_class
        workload.min_count, workload.runs_surplus = self.min_count, self.runs_surplus


def marks_of_pod(pod: Pod) -> Marks:
    return Marks(pod.labels.get(KUEUE_QUEUE, ""), pod.labels.get(_PRIORITY_CLASS, ""))


def marks_of(kind: str, manifest: Raw) -> Marks:
    labels, annotations = dig(manifest, "metadata", "labels"), dig(manifest, "metadata", "annotations")
    has_completions = dig(manifest, "spec", "completions") is not None
    return Marks(
        local_queue=text_at(labels, KUEUE_QUEUE),
        priority_class=text_at(labels, _PRIORITY_CLASS),
        min_count=_count(text_at(annotations, _MIN_PARALLELISM)) if kind == "Job" else 0,
        runs_surplus=has_completions and text_at(annotations, _COMPLETIONS_FOLLOW).lower() != "true",
        job_priority_class=text_at(manifest, "spec", "runPolicy", "schedulingPolicy", "priorityClass"),
        has_leader_template=bool(dig(manifest, "spec", "leaderWorkerTemplate", "leaderTemplate")),
        is_suspended=is_suspended(manifest),
        exemption=_exemption(kind, manifest),
    )


def _exemption(kind: str, manifest: Raw) -> str:
    if kind not in _MANAGED_KINDS:
        return f"Kueue has no integration for a {kind}"
    if kind == "RayJob" and dig(manifest, "spec", "clusterSelector"):
        return "Kueue does not manage a RayJob with a clusterSelector"
    return ""


def _count(text: str) -> int:
    return int(text) if text.isdecimal() and len(text) < 10 else 0


def kind_of(key: str) -> str:
    return key.partition("/")[0]


def is_group(workload: Workload) -> bool:
    """Whether the Workload stands for a PodGroup or a tree of them, and not for a kind that Kueue knows."""
    return kind_of(workload.key) in (POD_GROUP, COMPOSITE_POD_GROUP)


def workload_key_of(pod: Pod, owner: str) -> str:
    """The key of the pod's Workload. ``owner`` is the key of the job with Kueue's labels, or '' if the pod has them."""
    kind = kind_of(owner)
    if kind == "LeaderWorkerSet":
        return f"{owner}-{pod.labels.get(_LWS_GROUP, '0')}"
    if kind in _MANAGED_KINDS and kind != "Deployment":
        return owner
    if group := pod.labels.get(_POD_GROUP_NAME):
        return f"Workload/{pod.namespace}/{group}"
    return f"Pod/{pod.key}"


def group_size_of(pod: Pod, workload_key: str) -> int:
    """How many pods Kueue waits for, if the Workload is that of a group of plain pods or of a history. Otherwise 0."""
    if pod.annotations.get(JOB) == workload_key:
        return _count(pod.annotations.get(JOB_SIZE, ""))
    return _count(pod.annotations.get(POD_GROUP_COUNT, "")) if kind_of(workload_key) == "Workload" else 0


def pod_set_for(workload: Workload, pod: Pod, spec: PodSpec, marks: Marks) -> PodSet:
    """Find the Workload's pod set for the pod, or add one. ``spec`` is the pod's spec without flavors."""
    role = next((pod.labels[name] for name in _ROLE_LABELS if name in pod.labels), "")
    if not role and is_group(workload):
        role = task_of(pod)
    if marks.has_leader_template and pod.labels.get(_LWS_WORKER) == "0":
        role = "leader"
    for pod_set in workload.pod_sets:
        if pod_set.role == role and (pod_set.spec is spec or _are_alike(workload, pod_set, spec)):
            return pod_set
    added = PodSet(role, spec, requests_of(spec), request_in(pod.annotations))
    workload.pod_sets.append(added)
    if _KUBEFLOW_ROLE in pod.labels:
        workload.pod_sets.sort(key=lambda each: _KUBEFLOW_ORDER.get(each.role, len(_KUBEFLOW_ORDER)))
    return added


def _are_alike(workload: Workload, pod_set: PodSet, spec: PodSpec) -> bool:
    """True if the spec belongs in the pod set.

    The requests must be equal. Plain pods in a group name no role, so their nodeSelector, node affinity and tolerations
    must be equal too.
    """
    if workload.group_size and placement_of(pod_set.spec) != placement_of(spec):
        return False
    return pod_set.requests == requests_of(spec)


def requests_of(spec: PodSpec) -> dict[str, int]:
    """The requests of one pod. An explicit request of 0 is included, because it also gets a flavor."""
    requested = spec.requests.requested
    written = {name for container in spec.containers for name in container.requests}
    names = (CPU, MEMORY, EPHEMERAL_STORAGE, *sorted(written.union(requested.scalars)))
    return {name: requested.get(name) for name in names if requested.get(name) or name in written}


def is_ready(workload: Workload) -> bool:
    """Whether the Workload is ready, as ``waitForPodsReady`` sees it. A pod that has a node counts as ready."""
    if not workload.unready:
        return True
    kind = kind_of(workload.key)
    if kind in _OF_TRAINING_OPERATOR:  # Kueue checks the job's Running condition, which needs only one pod
        leading = next((each for each in workload.pod_sets if each.role in ("chief", "master", "worker")), None)
        return leading is not None and any(key not in workload.unready for key in leading.pods)
    if kind == "RayJob":  # only the Ray cluster counts, not the submitter pod, which has no role
        submitters = [key for each in workload.pod_sets if not each.role for key in each.pods]
        return all(key in submitters for key in workload.unready)
    return False


def pods_per_job(workload: Workload, pods: Iterable[Pod]) -> int:
    """For the pods of a replicated job: how many each of its Jobs has. 0 for any other pod set."""
    if kind_of(workload.key) not in _MADE_OF_JOBS:
        return 0
    return max(Counter(pod.owner for pod in pods).values(), default=0)


def replaces_deleted_pods(workload: Workload) -> bool:
    """Whether the Workload is that of a known job which returns quota as pods end, but not as they are deleted."""
    return workload.key == workload.owner and kind_of(workload.key) in ("Job", *_MADE_OF_JOBS)


def count_with_quota(workload: Workload, pod_set: PodSet, pods: Iterable[Pod]) -> int:
    """How many pods the pod set is still charged for, if only ``pods`` remain (ReclaimablePods)."""
    if kind_of(workload.key) in _KEEP_WHOLE_QUOTA:
        return pod_set.admitted
    unfinished = pod_set.count + pod_set.deleted
    if pod_set.pods_per_job:
        unfinished_jobs = {pod.owner for pod in pods}
        unfinished = max(unfinished, len(unfinished_jobs) * pod_set.pods_per_job)
    return min(pod_set.admitted, unfinished)
