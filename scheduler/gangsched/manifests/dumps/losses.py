"""Keeps what a dump says about lost pods and failed workloads, so that ``why`` can tell what happened.

Reading only files the records. They are parsed when somebody asks. Times stay as the cluster wrote them, because a
dump's pods are read before its date is known.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from gangsched.manifests.dumps.common_fields import conditions, controller_of
from gangsched.manifests.dumps.facts import Tables
from gangsched.manifests.dumps.server import ending_of_container, failure_of
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.manifests.workloads.keys import key_of_manifest

_EVENTS, _PODS, _NODES, _FAILURES = "loss events", "stopped pods", "closed nodes", "failures"
_TAINTS = "evicting taints"
_EVENTS_OF = {
    "Pod": {
        *("Scheduled", "Killing", "Preempted", "Evict", "Evicted", "Preempting", "DeadlineExceeded"),
        *("ScaleDown", "Disrupted", "TaintManagerEviction", "EvictedByVPA", "Stopped"),
    },
    "Node": {"NodeNotSchedulable", "NodeSchedulable", "NodeNotReady", "RemovingNode", "DeletingNode"},
}
_EVENTS_OF_WORKLOADS = {"SuccessfulCreate", "SuccessfulCreatePod", "SuccessfulDelete", "SuccessfulDeletePod", "Stopped"}
SAFE_TO_EVICT, DO_NOT_DISRUPT = "cluster-autoscaler.kubernetes.io/safe-to-evict", "karpenter.sh/do-not-disrupt"
DO_NOT_EVICT = "karpenter.sh/do-not-evict"
_PROTECTIONS = (SAFE_TO_EVICT, DO_NOT_DISRUPT, DO_NOT_EVICT)
_CORDON = "node.kubernetes.io/unschedulable"
_ACTIONS = ("ExecuteAction", "CommandIssued", "RecreateGroup", "RecreateGroupOnPodRestart")
_ACTION_SUFFIXES = ("FailurePolicyAction", "JobRestarting")
"""The reasons of Volcano and LeaderWorkerSet, and how those of JobSet and Kubeflow end."""
_ROUTINE_ACTIONS = ("SyncJob", "EnqueueJob")
DESCHEDULED = "Descheduled"
_BY_DESCHEDULER = "by sigs.k8s.io/descheduler"
"""How the descheduler ends its message after an eviction. The event's reason is the name of its strategy."""


class Event(NamedTuple):
    """``subject`` is a key ``Kind/namespace/name``, and ``host`` the node whose kubelet wrote the event."""

    subject: str
    uid: str
    reason: str
    message: str
    time: str
    host: str
    related: str


def tells_of_loss(kind: str, reason: str, message: str) -> bool:
    """Whether an event on an object of this kind helps to explain a lost pod."""
    if reason == "Killing":  # the kubelet also uses it for failed probes and hooks, whose output it may quote
        return message.startswith("Stopping container")
    if kind in _EVENTS_OF:
        return reason in _EVENTS_OF[kind] or message.endswith(_BY_DESCHEDULER)
    return reason in _EVENTS_OF_WORKLOADS or tells_of_action(reason, message)


def tells_of_action(reason: str, message: str) -> bool:
    """Whether a workload's controller says in this event that it restarts or stops the workload."""
    is_action = reason in _ACTIONS or reason.endswith(_ACTION_SUFFIXES)
    return is_action and not any(each in message for each in _ROUTINE_ACTIONS)


def note_event(tables: Tables, event: Raw, subject: str, uid: str, reason: str, message: str, time: str) -> None:
    """A table entry is the fields of ``Event``, one to a line. Only a repeat of an event replaces it."""
    table = tables.setdefault(_EVENTS, {})
    if not tells_of_loss(subject.partition("/")[0], reason, message):
        return
    host = related = ""
    if reason == "Killing":
        host = text_at(event, "source", "host") or text_at(event, "deprecatedSource", "host")
        host = host or text_at(event, "reportingInstance")
    elif reason == "Preempted" and (name := text_at(event, "related", "name")):
        related = f"{text_at(event, 'related', 'kind')}/{text_at(event, 'related', 'namespace')}/{name}"
    elif message.endswith(_BY_DESCHEDULER):
        reason, message = DESCHEDULED, reason
    time = time or text_at(event, "metadata", "creationTimestamp")
    table[f"{subject}\n{uid}\n{reason}\n{message}"] = f"{time}\n{host}\n{related}"


def note_pod(tables: Tables, pod: Raw, status: Raw) -> None:
    """Keep a pod that has failed or is being deleted, or in which a container has stopped.

    ``status`` has a checked shape. That of a running pod is trimmed, so only a container that is down has a ``state``.
    """
    containers = (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ()))
    meta = pod["metadata"]
    if not _has_stopped(meta, status, containers):
        if _PODS in tables:
            tables[_PODS].pop(f"Pod/{meta.get('namespace') or 'default'}/{meta.get('name')}", None)
        return
    holding = conditions({"status": status}, "True")
    specs = (*items_at(pod, "spec", "initContainers"), *items_at(pod, "spec", "containers"))
    limits = {text_at(each, "name"): text_at(each, "resources", "limits", "memory") for each in specs}
    owner = controller_of(pod)
    record = {
        **{name: meta.get(name) for name in ("uid", "labels", "deletionTimestamp", "finalizers")},
        **{name: status.get(name) for name in ("phase", "reason", "message", "startTime")},
        "changes": [each.get("lastTransitionTime") for each in items_at(status, "conditions")],
        "owner": owner and [text_at(owner, "kind"), text_at(owner, "name")],
        "protections": _protections(meta),
        "node": text_at(pod, "spec", "nodeName"),
        "disruption": holding.get("DisruptionTarget"),
        "termination": holding.get("TerminationTarget"),
        "containers": [
            {"name": each.get("name"), "limit": limits.get(text_at(each, "name")), **ending_of_container(each)}
            for each in containers
        ],
    }
    tables.setdefault(_PODS, {})[key_of_manifest(pod)] = json.dumps(record, default=str, skipkeys=True)


def _has_stopped(meta: Raw, status: Raw, containers: Iterable[Raw]) -> bool:
    """Return whether a pod has failed or is being deleted, or one of its containers has restarted or is down."""
    if status.get("phase") == "Failed" or "deletionTimestamp" in meta:
        return True
    is_running = status.get("phase") == "Running"
    return any(each.get("restartCount") or (is_running and each.get("state")) for each in containers)


def _protections(meta: Raw) -> dict[str, str]:
    return {key: text for key in _PROTECTIONS if (text := text_at(meta, "annotations", key))}


def note_node(tables: Tables, node: Raw) -> None:
    """Keep the times of a cordon and of NoExecute taints. The node controller writes a cordon's into its taint."""
    for each in items_at(node, "spec", "taints"):
        if each.get("effect") == "NoExecute":
            key = f"{text_at(node, 'metadata', 'name')} {text_at(each, 'key')}"
            tables.setdefault(_TAINTS, {})[key] = text_at(each, "timeAdded")
    if dig(node, "spec", "unschedulable"):
        taint = next((each for each in items_at(node, "spec", "taints") if each.get("key") == _CORDON), None)
        tables.setdefault(_NODES, {})[text_at(node, "metadata", "name")] = text_at(taint, "timeAdded")


def note_workload(tables: Tables, key: str, workload: Raw) -> None:
    if failure := failure_of(workload):
        tables.setdefault(_FAILURES, {})[key] = failure.time


class LossRecords:
    """Reads what the functions above have kept."""

    def __init__(self, tables: Tables) -> None:
        self._tables = tables
        self.has_events = _EVENTS in tables
        """Whether the input holds any event, of whatever reason."""
        self.failures = tables.get(_FAILURES, {})
        """The dumped workloads that have failed: key -> time, or ''."""
        self.cordons = tables.get(_NODES, {})
        """Node -> the time of its cordon, or ''."""

    def taint_time(self, node: str, key: str) -> str:
        """When the node got this NoExecute taint, or ''."""
        return self._tables.get(_TAINTS, {}).get(f"{node} {key}", "")

    def events(self) -> Iterator[Event]:
        for key, text in self._tables.get(_EVENTS, {}).items():
            yield Event(*key.split("\n", 3), *text.split("\n", 2))

    def pod(self, key: str) -> dict[str, Any]:
        """Return the record of the pod ``Pod/namespace/name``. It is empty if nothing of the pod has stopped."""
        record: dict[str, Any] = json.loads(self._tables.get(_PODS, {}).get(key, "{}"))
        return record

    def pods(self) -> Iterator[tuple[str, dict[str, Any]]]:
        return ((key, json.loads(text)) for key, text in self._tables.get(_PODS, {}).items())
