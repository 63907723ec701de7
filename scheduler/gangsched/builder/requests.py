"""Makes a pod count the requests in its form.

The form holds the requests of the first container. But a running pod also counts those in its status, which differ
during an in-place resize, and a request may not exceed its limit.
"""

from __future__ import annotations

from contextlib import suppress

from gangsched.builder.documents import Manifest, Path, get, put
from gangsched_framework.quantity import parse_quantity
from gangsched_framework.resources import CPU, MEMORY

RESOURCES: Path = ("spec", "containers", 0, "resources")
_AMOUNTS_IN_STATUS = ("allocatedResources", "resources")
_RESIZE_CONDITIONS = ("PodResizePending", "PodResizeInProgress")


def without_resize(pod: Manifest) -> Manifest:
    """Return the pod without the amounts in its status, so that only its spec counts."""
    if not isinstance(pod.get("status"), dict):
        return pod
    status = _without_amounts(pod["status"])
    for field in ("containerStatuses", "initContainerStatuses"):
        if isinstance(status.get(field), list):
            status[field] = [_without_amounts(each) if isinstance(each, dict) else each for each in status[field]]
    if isinstance(status.get("conditions"), list):
        status["conditions"] = [each for each in status["conditions"] if get(each, "type") not in _RESIZE_CONDITIONS]
    return {**pod, "status": status}


def _without_amounts(status: Manifest) -> Manifest:
    return {field: value for field, value in status.items() if field not in _AMOUNTS_IN_STATUS}


def with_sufficient_limits(pod: Manifest) -> Manifest:
    """Return the pod with each limit of its first container raised to the request, if that is higher."""
    for resource in (CPU, MEMORY):
        request = get(pod, *RESOURCES, "requests", resource)
        limit = get(pod, *RESOURCES, "limits", resource)
        if request is None or limit is None:
            continue
        with suppress(ValueError):  # the reader reports a bad amount, with its place
            if parse_quantity(str(request)).nano > parse_quantity(str(limit)).nano:
                pod = put(pod, (*RESOURCES, "limits", resource), request)
    return pod
