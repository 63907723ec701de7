"""``status`` of pods, and status conditions in general."""

from __future__ import annotations

from typing import Any

from gangsched.manifests.dumps.facts import Facts
from gangsched.manifests.dumps.losses import note_pod
from gangsched.manifests.dumps.observations import note_pod_signs
from gangsched.manifests.reading.amounts import amounts_of
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw, each, one_of, part
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.manifests.workloads.keys import key_of_manifest
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Condition, PodStatus
from gangsched_framework.resources import StatusAmounts
from gangsched_framework.words import CONDITION_STATUSES, PHASES

_SILENT = StatusAmounts()


def read_status(
    context: Context, raw: Any, node_name: str, now: int, current: object | None, *, pod_level: bool = False
) -> PodStatus:
    """The status of a pod. A bound pod without ``startTime`` counts as started at ``now``.

    ``pod_level``: whether the pod's spec requests resources for the pod as a whole.

    Raises InputError.
    """
    raw = {} if raw is None else raw
    try:
        context.check("PodStatus", raw)
        one_of(raw, "phase", PHASES)
        if context.from_server and context.manifest is not None and context.manifest.get("kind") == "Pod":
            note_pod_signs(context, context.manifest)
            note_pod(context.facts, context.manifest, raw)
            if raw.get("phase") == "Pending":
                _note_running_init(Facts(context.facts), context.manifest)
        start = raw.get("startTime")
        started = context.engine_time(start) if start else None
        if started is None and current is not None:
            started = getattr(getattr(current, "status", None), "start_time", None)
        elif started is None and node_name and _starts_at_once(context, raw):
            started = now
        exit_codes = _exit_codes(raw) if raw.get("phase") == "Failed" else ()
        return PodStatus(
            raw.get("phase") or "Pending",
            raw.get("nominatedNodeName") or "",
            started,
            each(raw, "conditions", lambda condition: read_condition(context, condition)),
            _allocated(raw, pod_level),
            next((code for _, code in exit_codes if code), 0) if exit_codes else 0,
            exit_codes,
        )
    except InputError as error:
        raise error.under("status") from None


def _note_running_init(facts: Facts, pod: Raw) -> None:
    """Note the init container that a Pending pod is running, unless it has restarted or another one cannot start.

    A sidecar does not count, because it runs for the pod's whole life.
    """
    statuses = items_at(pod, "status", "initContainerStatuses")
    sidecars = [each.get("name") for each in items_at(pod, "spec", "initContainers") if each.get("restartPolicy")]
    running = [each for each in statuses if dig(each, "state", "running") and each.get("name") not in sidecars]
    reasons = {text_at(each, "state", "waiting", "reason") for each in statuses}
    has_fault = any(each.get("restartCount") for each in running) or not reasons <= {"", "PodInitializing"}
    status = running[0] if running and not has_fault else None
    started = text_at(status, "state", "running", "startedAt")
    facts.note_running_init(key_of_manifest(pod), text_at(status, "name"), started)


def _starts_at_once(context: Context, status: Raw) -> bool:
    """Whether a bound pod without a ``startTime`` gets the present one.

    A cluster's Pending pod does not, since its kubelet has yet to see it. It stays the youngest victim, whichever
    start times a watch reports later.
    """
    if context.from_server and status.get("phase") == "Pending":
        facts = Facts(context.facts)
        if facts.is_dump and not facts.is_history:
            return False
    return context.defaults.api_defaulting


def _exit_codes(raw: Raw) -> tuple[tuple[str, int], ...]:
    """Return the name and the exit code of each container that has exited."""
    containers = (*items_at(raw, "containerStatuses"), *items_at(raw, "initContainerStatuses"))
    codes = ((text_at(each, "name"), dig(each, "state", "terminated", "exitCode")) for each in containers)
    return tuple((name, code) for name, code in codes if isinstance(code, int))


def read_condition(context: Context, raw: Raw) -> Condition:
    """One status condition of any object."""
    one_of(raw, "status", CONDITION_STATUSES)
    status = raw.get("status")
    changed = raw.get("lastTransitionTime")
    return Condition(
        raw.get("type") or "",
        status if status in CONDITION_STATUSES else "Unknown",
        raw.get("reason") or "",
        raw.get("message") or "",
        context.engine_time(changed) if changed else 0,
        raw.get("observedGeneration") or 0,
    )


def _allocated(raw: Raw, pod_level: bool) -> dict[str, StatusAmounts]:
    """The resources that the status reports for each container. The key '' holds the pod-level amounts.

    If the pod has pod-level requests, '' is present when the status has ``resources``. Otherwise '' is present when the
    status has both ``resources`` and ``allocatedResources``, or during an infeasible resize. In such a resize the entry
    may be empty, and the pod's spec is ignored.
    """
    allocated: dict[str, StatusAmounts] = {}

    def read_container(container: Raw) -> None:
        amounts = _amounts(container)
        if container.get("name") and amounts != _SILENT:
            allocated[container["name"]] = amounts

    own = _amounts(raw)
    counts = raw.get("resources") is not None if pod_level else None not in own
    if counts:
        allocated[""] = own
    each(raw, "containerStatuses", read_container)
    each(raw, "initContainerStatuses", read_container)
    if not pod_level and _is_infeasible(raw):
        allocated.setdefault("", _SILENT)
    return allocated


def _is_infeasible(raw: Raw) -> bool:
    """Whether the pod has a pending resize that its node can never grant. The condition's ``status`` is ignored."""
    conditions = raw.get("conditions") or ()
    return any(c.get("type") == "PodResizePending" and c.get("reason") == "Infeasible" for c in conditions)


def _amounts(holder: Raw) -> StatusAmounts:
    requests = part(holder, "resources", lambda resources: part(resources, "requests", _exact))
    return StatusAmounts(part(holder, "allocatedResources", _exact), requests)


def _exact(raw: Raw) -> dict[str, int]:
    return amounts_of(raw, round_up=False)
