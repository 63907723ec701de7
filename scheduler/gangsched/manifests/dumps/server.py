"""Objects that came from an API server, which has already validated them."""

from __future__ import annotations

from typing import Any, NamedTuple

from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at

_CONTAINER = (
    *("args", "command", "env", "envFrom", "lifecycle", "livenessProbe", "readinessProbe", "securityContext"),
    *("startupProbe", "volumeMounts"),
)
_STATUS = ("ephemeralContainerStatuses", "hostIPs", "podIPs")
_CONTAINER_STATUS = ("name", "allocatedResources", "resources")
_ENDING = ("exitCode", "reason", "startedAt", "finishedAt")
_STARTUP_CONDITIONS = ("ContainersReady", "Initialized", "PodReadyToStartContainers")
_FINISHED = ("Aborted", "Complete", "Completed", "Failed", "Succeeded", "Terminated", "COMPLETED", "FAILED")
_STOPPED = ("Aborted", "Terminated")
_FAILED = ("Failed", "FAILED", "FailureTarget", *_STOPPED)
"""A Job has ``FailureTarget`` until its pods have stopped, and then ``Failed`` too."""
_MULTIKUEUE = "kueue.x-k8s.io/multikueue"
_UNREAD_VOLUMES = frozenset({"configMap", "downwardAPI", "projected", "secret"})


def is_from_server(manifest: Raw) -> bool:
    """Whether the metadata has a field that only an API server writes."""
    meta = manifest.get("metadata")
    return isinstance(meta, dict) and bool(meta.get("resourceVersion") or meta.get("managedFields"))


def wants_pods(manifest: Raw) -> bool:
    """False for a workload that has finished, is failing, is being deleted or is scaled to zero."""
    deleted = dig(manifest, "metadata", "deletionTimestamp")
    has_ended = final_status(manifest)[0] or failure_of(manifest)
    return dig(manifest, "spec", "replicas") != 0 and not deleted and not has_ended


def final_status(manifest: Raw) -> tuple[str, str]:
    """The workload's terminal state and its message, or ('', ''). Each project reports them in different fields."""
    status = manifest.get("status")
    for holder, name in _places_of_state(status):
        if (word := text_at(holder, name)) in _FINISHED:
            return word, text_at(holder, "message") or text_at(holder, "errorMessage") or text_at(holder, "reason")
    return "Complete" if dig(status, "completionTime") else "", ""


class Failure(NamedTuple):
    """What the status of a failed workload says. Any part but ``word`` may be empty."""

    word: str
    reason: str
    message: str
    time: str


def failure_of(manifest: Raw) -> Failure | None:
    status = manifest.get("status")
    for holder, name in _places_of_state(status):
        if isinstance(holder, dict) and (word := holder.get(name)) in _FAILED:
            message = text_at(holder, "message") or text_at(holder, "errorMessage")
            time = text_at(holder, "lastTransitionTime") or text_at(status, "endTime")
            time = time or text_at(status, "terminationTime")
            return Failure(word if word in _STOPPED else "Failed", text_at(holder, "reason"), message, time)
    return None


def _places_of_state(status: object) -> list[tuple[object, str]]:
    """Each part of a status that may name the workload's state, with the name of that field."""
    conditions = (each for each in items_at(status, "conditions") if each.get("status") == "True")
    return [*((each, "type") for each in conditions), *places_of_phase(status)]


def places_of_phase(status: object) -> list[tuple[object, str]]:
    """Those places of the state that are no conditions."""
    places = [(status, "jobDeploymentStatus"), (status, "state"), (status, "phase")]
    return [*places, (dig(status, "state"), "phase"), (dig(status, "applicationState"), "state")]


def lacks_replicas(manifest: Raw) -> bool:
    """Whether a Deployment or ReplicaSet cannot create a pod now. Its controller clears the condition once it can."""
    return any(
        (each.get("type"), each.get("status")) == ("ReplicaFailure", "True") and each.get("reason") != "FailedDelete"
        for each in items_at(manifest, "status", "conditions")
    )


def runs_elsewhere(manifest: Raw) -> bool:
    """Whether MultiKueue creates the pods in another cluster, and only copies their status here."""
    return _MULTIKUEUE in (dig(manifest, "spec", "managedBy"), dig(manifest, "spec", "runPolicy", "managedBy"))


def trimmed_pod(manifest: Raw) -> Raw:
    """The pod without its largest fields that no scheduler reads.

    They need no check, and some differ in every pod (the ``kube-api-access-…`` volume), which would keep the pods of a
    workload from sharing one spec.
    """
    try:
        spec, status = _trimmed_spec(manifest["spec"]), _trimmed_status(manifest.get("status") or {})
    except AttributeError, KeyError, TypeError:
        return manifest  # the shape check will report the error
    return {**manifest, "metadata": _without(manifest["metadata"], ("managedFields",)), "spec": spec, "status": status}


def _trimmed_spec(whole: Raw) -> dict[str, Any]:
    """Return a copy of a pod's spec without the container fields and the volumes that no scheduler reads."""
    spec = {**whole}
    for name in ("containers", "initContainers"):
        if spec.get(name):
            spec[name] = [_without(container, _CONTAINER) for container in spec[name]]
    if spec.get("volumes"):
        spec["volumes"] = [volume for volume in spec["volumes"] if _UNREAD_VOLUMES.isdisjoint(volume)]
    return spec


def _trimmed_status(whole: Raw) -> dict[str, Any]:
    """Return a copy of a pod's status that has details only where the pod or a container is not running normally."""
    status = _without(whole, _STATUS)
    is_pending = status.get("phase") == "Pending"  # then its status says why it has not started
    kept = (*_CONTAINER_STATUS, "state") if is_pending else _CONTAINER_STATUS
    has_ended = status.get("phase") in ("Succeeded", "Failed")  # a replay of a dump reads when it ended
    for name in ("containerStatuses", "initContainerStatuses"):
        if status.get(name):
            status[name] = [
                (ending_of_container(each) if has_ended or each.get("restartCount") or _is_down(each, name) else {})
                | {key: each.get(key) for key in kept}
                for each in status[name]
            ]
    if status.get("conditions") and not is_pending:
        status["conditions"] = [each for each in status["conditions"] if each.get("type") not in _STARTUP_CONDITIONS]
    return status


def _is_down(container: Raw, field: str) -> bool:
    """Whether the container waits or has exited. Every pod's init containers have succeeded, so that does not count."""
    state = container.get("state")
    if not state or "running" in state:
        return False
    return field == "containerStatuses" or "waiting" in state or bool(dig(state, "terminated", "exitCode"))


def ending_of_container(status: Raw) -> dict[str, Any]:
    """The part of a container's status that says how it has ended, and why it waits to start again.

    The messages are left out, because they may quote the log.
    """
    ending: dict[str, Any] = {"restartCount": status.get("restartCount") or 0}
    if reason := text_at(status, "state", "waiting", "reason"):
        ending["state"] = {"waiting": {"reason": reason}}
    for name in ("state", "lastState"):
        if isinstance(ended := dig(status, name, "terminated"), dict):
            ending[name] = {"terminated": {key: ended.get(key) for key in _ENDING}}
    return ending


def _without(raw: Raw, names: tuple[str, ...]) -> dict[str, Any]:
    rest = {**raw}
    for name in names:
        rest.pop(name, None)
    return rest
