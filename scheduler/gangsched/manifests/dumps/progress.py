"""Reads from the status of a dumped workload or pod whether anybody has work left to do on it.

The words are those of Kubernetes, JobSet, LeaderWorkerSet, Kubeflow, KubeRay, Spark and Volcano. They are matched by
their stems, because other operators use the same conventions.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gangsched.manifests.dumps.server import places_of_phase
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched_framework.objects import Pod

_FAULT = re.compile(r"fail|error|unhealthy|stalled|degraded|blocked|evicted", re.IGNORECASE)
_UNSETTLED_PHASE = re.compile(
    r"pending|waiting|queued|submitted|unknown|suspend|(initializ|creat|start|retry|resum|abort|complet|terminat|succeed"
    r"|invalidat|resett)ing",
    re.IGNORECASE,
)
_UNSETTLED_IF_TRUE = re.compile(r"Suspend|Restarting|StartupPolicyInProgress|SuccessCriteriaMet")
"""A rollout is left out, because a large one takes hours while the workload serves."""
_UNSETTLED_IF_FALSE = re.compile(r"(Ready|Available|Provisioned|Running|Healthy)$")
_ROLLOUT_TIMED_OUT = "ProgressDeadlineExceeded"
"""The reason counts, and not the condition, because Progressing is false for a healthy LeaderWorkerSet."""


class OpenState(NamedTuple):
    """Describes a phase or condition which shows that a workload is not running normally, such as Pending or Failed.

    ``text`` describes the state for the user. ``time`` is when the state began, or '' if the status gives no time.
    ``is_fault`` is True if the state is a failure.
    """

    text: str
    time: str
    is_fault: bool


def open_states(manifest: Raw) -> Iterator[OpenState]:
    """Yield the entries of a workload's status that show that the workload is not running normally.

    Phases, such as ``Failed``, come first, and conditions follow.
    """
    status = manifest.get("status")
    for holder, name in (*places_of_phase(status), (status, "jobStatus")):
        word = text_at(holder, name)
        if _FAULT.search(word) or _UNSETTLED_PHASE.search(word):
            message = text_at(holder, "message") or text_at(holder, "errorMessage") or text_at(holder, "reason")
            text = f"has the status {word}{f' ({message})' if message else ''}"
            yield OpenState(text, text_at(holder, "lastTransitionTime"), bool(_FAULT.search(word)))
    for each in items_at(status, "conditions"):
        kind, is_true = text_at(each, "type"), each.get("status") == "True"
        is_fault = (is_true and bool(_FAULT.search(kind))) or each.get("reason") == _ROLLOUT_TIMED_OUT
        if is_fault or (_UNSETTLED_IF_TRUE if is_true else _UNSETTLED_IF_FALSE).search(kind):
            yield OpenState(f"reports {quoted(each)}", text_at(each, "lastTransitionTime"), is_fault)


def quoted(condition: Raw) -> str:
    """Return a Kubernetes status condition as text of the form ``Type=Status (message)``."""
    message = text_at(condition, "message") or text_at(condition, "reason")
    return f"{text_at(condition, 'type')}={text_at(condition, 'status')}{f' ({message})' if message else ''}"


def times_of_changes(manifest: Raw) -> list[str]:
    """Return the times at which the object was created, was started, and changed its phase or a condition."""
    status = manifest.get("status")
    changes = (text_at(each, "lastTransitionTime") for each in (dig(status, "state"), *items_at(status, "conditions")))
    starts = (text_at(status, name) for name in ("startTime", "completionTime", "endTime", "lastSubmissionAttemptTime"))
    return [*filter(None, (text_at(manifest, "metadata", "creationTimestamp"), *starts, *changes))]


def why_down(containers: Sequence[Raw]) -> str:
    """Describe the first container that is waiting or has exited with an error. Return '' if there is none.

    ``containers`` holds a pod's container statuses. An example result is ``container main waits (ImagePullBackOff)``.
    """
    for each in containers:
        if reason := text_at(each, "state", "waiting", "reason"):
            return f"container {text_at(each, 'name')} waits ({reason})"
        if code := dig(each, "state", "terminated", "exitCode"):
            return f"container {text_at(each, 'name')} has exited with code {code}"
    return ""


def has_completed_container(pod: Pod, containers: Sequence[Raw]) -> bool:
    """Return whether one of the pod's containers has exited with code 0 and will not be restarted.

    ``containers`` holds the containers' statuses. A pod with such a container never becomes ready again, although the
    pod is healthy. This happens after the first step of a Tekton task, for example.
    """
    completed = {text_at(each, "name") for each in containers if dig(each, "state", "terminated", "exitCode") == 0}
    return pod.spec.restart_policy != "Always" and any(each.name in completed for each in pod.spec.containers)
