"""Chooses the events that a snapshot keeps, and those of them that a dump keeps."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from gangsched.live.client.api import Manifest
from gangsched.live.client.resources import Resource
from gangsched.manifests.dumps.autoscalers import is_scaling_event
from gangsched.manifests.dumps.losses import tells_of_loss
from gangsched.manifests.dumps.observations import SKIPPED_RUN
from gangsched.manifests.reading.unchecked import items_at, text_at
from gangsched.manifests.workloads.cron_job import CRON_JOB

_WHY_A_POD_WAITS = {
    *("FailedScheduling", "Unschedulable", "FailedBinding", "FailedResourceClaimCreation"),
    *("FailedMount", "FailedAttachVolume", "FailedMapVolume", "FailedPrepareDynamicResources"),
    *("FailedCreatePodSandBox", "FailedCreatePodContainer", "FailedPodSandBoxStatus", "NetworkNotReady"),
    *("Failed", "BackOff", "InspectFailed", "ErrImageNeverPull", "FailedToRetrieveImagePullSecret"),
    *("FailedSync", "FailedValidation", "UnexpectedAdmissionError", "TopologyAffinityError", "SMTAlignmentError"),
    *("NodeAffinity", "NodePorts"),
}
"""The reasons of a scheduler, a controller or the kubelet. Probes and hooks are left out: their events quote output."""
_OUT_OF_RESOURCE = "OutOf"
_LISTED_FOR_SELECTORS = ("Service", "Namespace")
"""A snapshot lists these kinds only for their selectors and labels."""


def is_about_scheduling(event: Manifest) -> bool:
    """Return whether a Kubernetes Event is relevant to scheduling, so that a snapshot of the cluster keeps the Event.

    An Event is relevant if it helps to explain why a pod waits, or why a pod was stopped, as by an eviction. So is any
    Event about a PodGroup or a Workload, and any warning about an object other than a pod.
    """
    kind = text_at(event, "involvedObject", "kind")
    reason, message = text_at(event, "reason"), text_at(event, "message")
    if tells_of_loss(kind, reason, message):
        return True
    if kind == "Pod":
        return reason in _WHY_A_POD_WAITS or reason.startswith(_OUT_OF_RESOURCE) or is_scaling_event(reason, message)
    return kind in ("PodGroup", "Workload") or event.get("type") == "Warning" or reason in SKIPPED_RUN


def without_unrelated_events(objects: Sequence[Manifest], resources: Iterable[Resource]) -> list[Manifest]:
    """Return ``objects`` without the Kubernetes Events that are about objects irrelevant to scheduling.

    An Event is kept if it is about a CronJob or about a kind in ``resources``, other than Service and Namespace. An
    Event about a pod's owner is kept too, because the command ``gangsched why`` quotes the owner's warnings.
    """
    groups_by_kind = {CRON_JOB: {"batch"}}
    for resource in resources:
        if resource.kind not in _LISTED_FOR_SELECTORS:
            groups_by_kind.setdefault(resource.kind, set()).add(resource.group)
    owners = {
        (text_at(owner, "kind"), text_at(pod, "metadata", "namespace"), text_at(owner, "name"))
        for pod in objects
        if pod["kind"] == "Pod"
        for owner in items_at(pod, "metadata", "ownerReferences")
    }

    def is_related(event: Manifest) -> bool:
        api, kind, namespace, name = (
            text_at(event, "involvedObject", field) for field in ("apiVersion", "kind", "namespace", "name")
        )
        # Some components write an event without the API version of its object.
        is_listed = kind in groups_by_kind and (not api or api.rpartition("/")[0] in groups_by_kind[kind])
        return is_listed or (kind, namespace or text_at(event, "metadata", "namespace"), name) in owners

    return [each for each in objects if each["kind"] != "Event" or is_related(each)]
