"""What a lost pod does to a RayCluster, RayService or RayJob, as in KubeRay 1.6.2."""

from __future__ import annotations

from attrs import evolve

from gangsched.manifests.reading.unchecked import dig, text_at
from gangsched.manifests.workloads.lost_pods import LostPod, Reaction, number_at
from gangsched.manifests.workloads.ray.pods import REPLICA_NAME

_NODE_TYPE = "ray.io/node-type"
_NO_NEW_HEAD = "ray.io/disable-provisioned-head-restart"
_SUBMITTER_BACKOFF_LIMIT = 2
_FAILURES = "failures"


def on_lost_pod_of_cluster(loss: LostPod) -> Reaction:
    """The operator replaces the pod, and with it the other hosts of its replica (reconcileMultiHostWorkerGroup)."""
    if REPLICA_NAME in loss.pod.labels:
        text = "A replica with several hosts is replaced as a whole."
        return Reaction(rule="numOfHosts", text=text, restarts=loss.pods("ray.io/cluster", REPLICA_NAME))
    if loss.pod.labels.get(_NODE_TYPE) != "head":
        return Reaction()
    if dig(loss.manifest, "metadata", "annotations", _NO_NEW_HEAD) == "true":
        return Reaction(caveat="the head is assumed to be replaced, but the RayJob that owns the cluster fails")
    caveat = "only the head is replaced, but without GCS fault tolerance the work on all its pods is lost"
    return Reaction(rule="lost head", text="The operator creates a new head.", caveat=caveat)


def on_lost_pod_of_job(loss: LostPod) -> Reaction:
    """The job fails with its submitter (checkSubmitterAndUpdateStatusIfNeeded), in a Job or in the head pod.

    A RayJob restarts if it loses its head under ``submissionMode: SidecarMode``, or loses its submitter more often than
    ``submitterConfig.backoffLimit`` allows. When the restarts exceed ``spec.backoffLimit``, the RayJob fails, and keeps
    its pods unless it has ``shutdownAfterJobFinishes``.
    """
    spec, node_type = dig(loss.manifest, "spec"), loss.pod.labels.get(_NODE_TYPE)
    attempt = f"attempt {loss.used[_FAILURES]}"
    if node_type is None:
        return _on_lost_submitter(loss, f"{attempt}: submitters")
    started = f"{attempt}: started"
    if not (loss.used[started] or _runs(loss)):
        return evolve(on_lost_pod_of_cluster(loss), caveat="")
    if node_type != "head":
        return evolve(on_lost_pod_of_cluster(loss), uses=(started,))  # it runs on while the new worker waits
    if text_at(spec, "submissionMode") == "SidecarMode":
        return _failure(loss, "lost head in SidecarMode", "In SidecarMode, the job fails with its head.")
    caveat = "only the head is replaced, but the Ray job dies with it, and then either starts again or fails"
    return evolve(on_lost_pod_of_cluster(loss), uses=(started,), caveat=caveat)


def _runs(loss: LostPod) -> bool:
    """Whether the job has been submitted and has not ended. The operator submits it once the cluster is ready."""
    state, failures = text_at(loss.manifest, "status", "jobDeploymentStatus"), loss.used[_FAILURES]
    if state in ("Complete", "Failed") or (failures and not _may_retry(loss, failures)):
        return False
    if state == "Running" and not failures:
        return True
    return all(pod.node_name for pod in loss.pods() if _NODE_TYPE in pod.labels)


def _on_lost_submitter(loss: LostPod, counter: str) -> Reaction:
    limit = number_at(loss.manifest, _SUBMITTER_BACKOFF_LIMIT, "spec", "submitterConfig", "backoffLimit")
    owner = loss.pod.owner if not loss.used[_FAILURES] else None
    dumped = loss.find(f"Job/{loss.pod.namespace}/{owner[1]}") if owner and owner[0] == "Job" else None
    rule = "submitterConfig.backoffLimit"
    if number_at(dumped, 0, "status", "failed") + loss.used[counter] >= limit:
        return _failure(loss, rule, f"The submitter has lost more pods than its backoffLimit of {limit}.")
    return Reaction(rule=rule, text=f"The submitter counts against a backoffLimit of {limit}.", uses=(counter,))


def _may_retry(loss: LostPod, failures: int) -> bool:
    """Whether the job is tried again after this many failures (checkBackoffLimitAndUpdateStatusIfNeeded)."""
    dumped = number_at(loss.manifest, 0, "status", "failed")
    return dumped + failures <= number_at(loss.manifest, 0, "spec", "backoffLimit")


def _failure(loss: LostPod, rule: str, text: str) -> Reaction:
    if _may_retry(loss, loss.used[_FAILURES] + 1):
        text += " Its backoffLimit lets it start again on a new cluster."
        return Reaction(rule=rule, text=text, restarts=loss.pods(), uses=(_FAILURES,))
    spec, caveat = dig(loss.manifest, "spec"), ""
    shuts_down = bool(dig(spec, "shutdownAfterJobFinishes"))
    if dig(spec, "deletionStrategy"):
        caveat = "its deletionStrategy is not read, and decides which of its pods stay"
    elif shuts_down and dig(spec, "ttlSecondsAfterFinished"):
        caveat = "its pods are deleted at once here, but in a real cluster only after its ttlSecondsAfterFinished"
    text += "" if shuts_down else " Without shutdownAfterJobFinishes, its cluster stays."
    return Reaction(rule=rule, text=text, fails=True, keeps_pods=not shuts_down, uses=(_FAILURES,), caveat=caveat)
