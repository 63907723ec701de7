"""Validation of nodes, classes, budgets and selector owners."""

from __future__ import annotations

import re
from functools import lru_cache

from gangsched.documents.errors import describe, found, invalid, missing
from gangsched.manifests.reading.fields import Raw, each, need, one_of, part, unique
from gangsched.manifests.reading.names import LABEL_VALUE, require_qualified, validate_labels
from gangsched.manifests.validation.groups import MAX_USER_PRIORITY
from gangsched.manifests.validation.pods import validate_toleration
from gangsched.manifests.validation.resources import require_whole
from gangsched.manifests.validation.selectors import validate_label_selector
from gangsched_framework.errors import InputError
from gangsched_framework.words import EFFECTS, PREEMPTION_POLICIES

_SYSTEM = "system-"
_BUILT_IN = ("system-node-critical", "system-cluster-critical")
_AMOUNTS = ("capacity", "allocatable")
_PERCENTAGE = re.compile(r"(\d{1,2}|100)%", re.ASCII)


def validate_node(manifest: Raw) -> None:
    """Validate the taints and resource names, and check that pods and devices are whole numbers."""
    spec, status = manifest.get("spec") or {}, manifest.get("status") or {}
    if spec.get("taints"):
        part(manifest, "spec", lambda _: each(spec, "taints", validate_taint))
        part(manifest, "spec", lambda _: unique(spec, "taints", lambda taint: (taint.get("key"), taint.get("effect"))))
    _validate_amounts(*(tuple((status.get(field) or {}).items()) for field in _AMOUNTS))


@lru_cache(maxsize=1024)
def _validate_amounts(*written: tuple[tuple[str, object], ...]) -> None:
    """Cached, so it runs once for nodes with equal amounts.

    ``written`` holds the items of each field in ``_AMOUNTS``.
    """
    status = dict(zip(_AMOUNTS, map(dict, written), strict=True))
    for field, amounts in status.items():
        for name in amounts:
            require_qualified(name, "status", field, name)
    part({"status": status}, "status", _require_whole_amounts)


def validate_priority_class(manifest: Raw) -> None:
    """Validate a PriorityClass. Only the built-in classes may have a value above 1,000,000,000."""
    if manifest.get("value") is None:
        raise missing("value", "a whole number")
    name, value = (manifest.get("metadata") or {}).get("name") or "", manifest["value"]
    if name.startswith(_SYSTEM) and name not in _BUILT_IN:
        raise invalid(
            f"the prefix {_SYSTEM} is reserved for built-in PriorityClasses; choose another name", "metadata", "name"
        )
    if value > MAX_USER_PRIORITY and name not in _BUILT_IN:
        raise found(describe(value), f"at most {MAX_USER_PRIORITY}", "value")
    one_of(manifest, "preemptionPolicy", PREEMPTION_POLICIES)


def validate_runtime_class(manifest: Raw) -> None:
    """Validate the handler, and the tolerations and node selector that the class adds to pods."""
    need(manifest, "handler", "the name of a handler")
    scheduling = manifest.get("scheduling") or {}
    part(manifest, "scheduling", lambda _: each(scheduling, "tolerations", validate_toleration))
    if scheduling.get("nodeSelector"):
        validate_labels(scheduling["nodeSelector"], "scheduling", "nodeSelector")


def validate_disruption_budget(manifest: Raw) -> None:
    """Validate a PDB. It may set ``minAvailable`` or ``maxUnavailable``, as a count or a percentage, but not both."""
    spec = manifest.get("spec") or {}
    bounds = [name for name in ("minAvailable", "maxUnavailable") if spec.get(name) is not None]
    if len(bounds) > 1:
        raise found(" and ".join(bounds), "at most one of them", "spec")
    for name in bounds:
        bound = spec[name]
        if not is_count_or_percentage(bound):
            raise found(describe(bound), "a whole number of at least 0 or a percentage such as 50%", "spec", name)
    part(manifest, "spec", lambda _: part(spec, "selector", validate_label_selector))
    allowed = (manifest.get("status") or {}).get("disruptionsAllowed")
    if allowed is not None and allowed < 0:
        raise found(describe(allowed), "at least 0", "status", "disruptionsAllowed")


def is_count_or_percentage(bound: int | str) -> bool:
    """Whether a PDB may have this value in ``minAvailable`` or ``maxUnavailable``."""
    return bound >= 0 if isinstance(bound, int) else bool(_PERCENTAGE.fullmatch(bound))


def validate_selector(spec: Raw) -> None:
    """Raise InputError unless the controller's spec has a valid label selector."""
    if not spec.get("selector"):
        raise missing("selector", "a label selector").under("spec")
    try:
        part(spec, "selector", validate_label_selector)
    except InputError as error:
        raise error.under("spec") from None


def _require_whole_amounts(status: Raw) -> None:
    for field in _AMOUNTS:
        part(status, field, require_whole)


def validate_taint(raw: Raw) -> None:
    """Validate the key, the value and the effect."""
    require_qualified(need(raw, "key", "a name"), "key")
    LABEL_VALUE.require(raw.get("value") or "", "value")
    need(raw, "effect", ", ".join(EFFECTS))
    one_of(raw, "effect", EFFECTS)
