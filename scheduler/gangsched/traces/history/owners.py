"""Tells which job, controller or service a pod of a history belongs to."""

from __future__ import annotations

from attrs import evolve

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.manifests.dumps.common_fields import condition_of, controller_of
from gangsched.manifests.kueue.workload import WorkloadView
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.marks import KUEUE_QUEUE
from gangsched.manifests.reading.own_annotations import PREFIX
from gangsched.manifests.reading.unchecked import text_at
from gangsched.manifests.workloads import job_set
from gangsched.manifests.workloads.built_in import BUILT_IN
from gangsched.manifests.workloads.daemon_set import NODE_OWNERS
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.traces.events import TraceEvent
from gangsched.traces.history.lives import DELETED, EVICTED
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import Pod, PodGroup

SERVICE_OWNERS = (*NODE_OWNERS, *BUILT_IN.selector_owners)
"""The kinds of owner whose pods run until somebody deletes them, because their work never ends."""

OWNERS_MIN_MEMBER = f"{PREFIX}owners-min-member"
"""An annotation on a decoded pod: the minimum that its Job asks of Volcano, if the history has the Job."""

KUEUES_QUEUE = f"{PREFIX}kueues-queue"
"""An annotation on a decoded pod: the LocalQueue that its listed job or Workload names."""

_KUEUES_JOB = f"{PREFIX}kueues-job"
"""An annotation on a decoded pod: the owner of its Workload, as ``Kind/namespace/name/uid``."""

_SUBMISSION = f"{PREFIX}submission"
"""An annotation on a decoded pod or PodGroup. It distinguishes two submissions of a job with the same name."""
_OF_SERVICE = f"{PREFIX}of-service"
"""An annotation on a decoded pod whose owner is a service of a user's kind."""
CONTROLLER_DELAY = 60 * SECOND
"""The longest time that a controller needs to create its pods, if nothing holds it back."""


def controller_key(pod: Pod) -> str:
    """Return a key that is equal for all pods of one controller object, or '' if the pod has no controller.

    A job that is submitted again under the same name gives its pods a different key.
    """
    if pod.owner is None or belongs_to_node(pod):
        return ""
    return "/".join((pod.namespace, *pod.owner, pod.annotations.get(_SUBMISSION, "")))


def submission_of(obj: Pod | PodGroup) -> str:
    """Return the uid of the job for which this pod or PodGroup was created, or '' if that job is unknown.

    For a pod of a JobSet, the result is the uid of the JobSet and not of the child Job.
    """
    return obj.labels.get(job_set.UID_LABEL) or obj.annotations.get(_SUBMISSION, "")


def kueues_queue_of(pod: Pod) -> str:
    """Return the name of the LocalQueue to which the pod's job was submitted, or '' if Kueue did not manage the job."""
    return pod.labels.get(KUEUE_QUEUE) or pod.annotations.get(KUEUES_QUEUE, "")


def with_kueues_job(pod: Pod, workload: Raw | None) -> Pod:
    """Return the pod with an annotation that names the job that owns the pod's Kueue Workload.

    The pod's own ``ownerReferences`` are not enough to find the job. They may name a child of the job, such as a Job of
    a JobSet, or a custom resource that gangsched does not know.
    """
    owner = next(iter(WorkloadView(workload).owners), None)
    if owner is None or owner.kind in ("", "Pod") or is_service(pod):
        return pod
    job = f"{owner.kind}/{pod.namespace}/{owner.name}/{owner.uid}"
    return evolve(pod, annotations={**pod.annotations, _KUEUES_JOB: job})


def kueues_job_of(pod: Pod) -> tuple[str, str]:
    """Return the pair (``Kind/namespace/name``, uid) of the job that owns the pod's Kueue Workload.

    Both strings are empty if the job is unknown.
    """
    key, _, uid = pod.annotations.get(_KUEUES_JOB, "").rpartition("/")
    return key, uid


def with_owner_uid(obj: Pod, uid: str) -> Pod:
    return evolve(obj, annotations={**obj.annotations, _SUBMISSION: uid})


def with_submission(event: TraceEvent, manifest: Raw, kinds: WorkloadKinds) -> TraceEvent:
    """Return the trace event with its pod or PodGroup annotated with the uid of that object's controller.

    The uid is read from ``manifest``, the object's raw form, because gangsched's ``Pod`` keeps only the controller's
    kind and name. The name is not enough, because users submit new jobs under old names.
    """
    if isinstance(group := event.obj, PodGroup) and (uid := text_at(controller_of(manifest), "uid")):
        return evolve(event, obj=evolve(group, annotations={**group.annotations, _SUBMISSION: uid}))
    pod = event.obj
    # Identify a service by its name alone, because a LeaderWorkerSet restarts a group by recreating its StatefulSet.
    if not isinstance(pod, Pod) or pod.owner is None or is_service(pod):
        return event
    if is_service_owner(kinds, pod.owner[0]):
        return evolve(event, obj=evolve(pod, annotations={**pod.annotations, _OF_SERVICE: "true"}))
    if jobset := pod.labels.get(job_set.UID_LABEL):  # a JobSet restarts by creating its Jobs again
        submission = f"{jobset}-{pod.owner[1]}"
    else:
        submission = text_at(controller_of(manifest), "uid")
    return evolve(event, obj=evolve(pod, annotations={**pod.annotations, _SUBMISSION: submission}))


def interruption_of(pod: Raw) -> str:
    """Return how a bound pod was stopped before it finished, according to the pod's manifest.

    The result is the constant EVICTED or DELETED, or '' if the pod was not stopped early.
    """
    if condition_of(pod, "DisruptionTarget", "True"):
        return EVICTED
    has_succeeded = text_at(pod, "status", "phase") == "Succeeded"
    return DELETED if text_at(pod, "metadata", "deletionTimestamp") and not has_succeeded else ""


def is_service_owner(kinds: WorkloadKinds, kind: str) -> bool:
    """Return whether owners of this kind run a service, which means pods that run until somebody deletes them."""
    return kind in SERVICE_OWNERS or any(each.kind == kind and each.is_service for each in kinds.of_users)


def is_service(pod: Pod) -> bool:
    return pod.owner is not None and (pod.owner[0] in SERVICE_OWNERS or _OF_SERVICE in pod.annotations)
