"""Kueue's queues, cohorts, flavors and Topologies, from manifests whose shape is checked. Readers raise InputError."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from attrs import frozen

from gangsched.documents.errors import found, invalid, missing
from gangsched.manifests.kueue.topology import HOSTNAME
from gangsched.manifests.objects.selectors import label_selector
from gangsched.manifests.objects.templates import toleration
from gangsched.manifests.reading.amounts import amount_of
from gangsched.manifests.reading.fields import Raw, each, need, one_of, part, texts
from gangsched.manifests.reading.names import require_qualified
from gangsched.manifests.reading.unchecked import items_at, text_at
from gangsched_framework.objects import Taint
from gangsched_framework.pod_spec import LabelSelector, Toleration
from gangsched_framework.quantity import UNIT
from gangsched_framework.resources import CPU

FlavorResource = tuple[str, str]
"""A flavor's name and a resource's name. Every quota is for such a pair."""

NEVER, LOWER_PRIORITY, LOWER_OR_NEWER, ANY = "Never", "LowerPriority", "LowerOrNewerEqualPriority", "Any"
HOLD, HOLD_AND_DRAIN = "Hold", "HoldAndDrain"
_STOP, _TRY_NEXT = "MayStopSearch", "TryNextFlavor"
PROVISIONING_CONTROLLER = "kueue.x-k8s.io/provisioning-request"
CHECKS = "Kueue's admission checks are not modelled, and count as passed"
_NOT_MODELLED = {
    "admissionChecks": CHECKS,
    "admissionChecksStrategy": CHECKS,
    "admissionScope": "Kueue's admission fair sharing is not modelled",
    "concurrentAdmissionPolicy": "Kueue's concurrent admission is not modelled",
}
DYNAMIC_QUOTA = "the effectiveQuotas of Kueue 0.20 are not modelled, so gangsched uses the quotas in the spec"
_MOST_LEVELS = 16
_SUMMED_NODES = (
    f"a Topology without the level {HOSTNAME} adds up the nodes of a domain, as in Kueue 0.19;"
    " the check of each node that Kueue 0.20 makes is not modelled"
)


@frozen
class Flavor:
    name: str
    node_labels: Mapping[str, str]
    taints: tuple[Taint, ...]
    tolerations: tuple[Toleration, ...]
    not_modelled: tuple[str, ...] = ()
    topology: str = ""
    """The name of its Topology."""
    levels: tuple[str, ...] = ()
    """The levels of that Topology. The ``Catalog`` sets them, and ``unknown_topology``."""
    unknown_topology: bool = False
    """True if the input does not tell how Kueue places pods in this flavor, so that quota alone decides."""


@frozen
class Topology:
    levels: tuple[str, ...]
    """Node labels, the widest first."""
    not_modelled: tuple[str, ...]


@frozen
class Quota:
    """In the units of ``Resources``. A limit of None is no limit."""

    nominal: int
    borrowing_limit: int | None
    lending_limit: int | None


@frozen
class ResourceGroup:
    """Resources that a pod set gets from one and the same flavor."""

    resources: tuple[str, ...]
    flavors: tuple[str, ...]


@frozen
class Cohort:
    name: str
    parent: str = ""
    quotas: Mapping[FlavorResource, Quota] = {}
    weight: int = UNIT
    """In nano-units."""


@frozen(kw_only=True)
class ClusterQueue(Cohort):
    """A leaf of a tree of cohorts. ``parent`` is its cohort."""

    groups: tuple[ResourceGroup, ...]
    namespaces: LabelSelector | None
    is_strict: bool
    stop_policy: str
    within_queue: str
    reclaim: str
    preempts_while_borrowing: bool
    max_priority_threshold: int | None
    stops_at_borrowing: bool
    stops_at_preemption: bool
    prefers_preemption: bool
    not_modelled: tuple[str, ...]
    checks: tuple[tuple[str, tuple[str, ...]], ...] = ()
    """Its admission checks, each with the only flavors that it applies to, if there are any."""


@frozen
class LocalQueue:
    cluster_queue: str
    stop_policy: str


def amount_in(resource: str, quantity: object) -> int:
    """The quantity in the units of ``Resources``, rounded up."""
    return -(-amount_of(quantity) // (UNIT // 1000 if resource == CPU else UNIT))


def priority_class_in(spec: object) -> str:
    """The WorkloadPriorityClass in a Workload's spec, or ''. v1beta1 and v1beta2 name it in different ways."""
    if text_at(spec, "priorityClassRef", "kind") == "WorkloadPriorityClass":
        return text_at(spec, "priorityClassRef", "name")
    is_kueues = text_at(spec, "priorityClassSource") == "kueue.x-k8s.io/workloadpriorityclass"
    return text_at(spec, "priorityClassName") if is_kueues else ""


def read_flavor(name: str, spec: Raw) -> Flavor:
    taints = each(spec, "nodeTaints", lambda raw: Taint(*(raw.get(key) or "" for key in ("key", "value", "effect"))))
    tolerations = each(spec, "tolerations", toleration)
    return Flavor(name, texts(spec, "nodeLabels"), taints, tolerations, topology=spec.get("topologyName") or "")


def read_topology(_name: str, spec: Raw) -> Topology:
    levels = each(spec, "levels", _level)
    if not 1 <= len(levels) <= _MOST_LEVELS:
        raise found(f"{len(levels)} levels", f"1 to {_MOST_LEVELS}, each with a nodeLabel", "levels")
    for index, label in enumerate(levels):
        if label in levels[:index]:
            raise invalid(f"the level {label} is listed twice; remove one entry", "levels", index, "nodeLabel")
        if label == HOSTNAME and index < len(levels) - 1:
            raise invalid(
                f"{HOSTNAME} must be the last level; list the widest level first", "levels", index, "nodeLabel"
            )
    return Topology(levels, () if levels[-1] == HOSTNAME else (_SUMMED_NODES,))


def _level(raw: Raw) -> str:
    label: str = need(raw, "nodeLabel", "a node label")
    require_qualified(label, "nodeLabel")
    return label


def read_local_queue(_name: str, spec: Raw) -> LocalQueue:
    return LocalQueue(need(spec, "clusterQueue", "the name of a ClusterQueue"), _stop_policy(spec))


def read_cohort(name: str, spec: Raw) -> Cohort:
    parent = spec.get("parentName") or spec.get("parent") or ""
    return Cohort(name, parent, _quotas(spec, has_parent=bool(parent)), _weight(spec))


def read_cluster_queue(name: str, spec: Raw) -> ClusterQueue:
    cohort = spec.get("cohortName") or spec.get("cohort") or ""
    one_of(spec, "queueingStrategy", ("BestEffortFIFO", "StrictFIFO"))
    preemption = part(spec, "preemption", _checked_preemption) or {}
    fungibility = part(spec, "flavorFungibility", _checked_fungibility) or {}
    borrowing = preemption.get("borrowWithinCohort") or {}
    return ClusterQueue(
        name,
        cohort,
        _quotas(spec, has_parent=bool(cohort)),
        _weight(spec),
        groups=each(spec, "resourceGroups", _group),
        namespaces=part(spec, "namespaceSelector", label_selector),
        is_strict=spec.get("queueingStrategy") == "StrictFIFO",
        stop_policy=_stop_policy(spec),
        within_queue=preemption.get("withinClusterQueue") or NEVER,
        reclaim=preemption.get("reclaimWithinCohort") or NEVER,
        preempts_while_borrowing=borrowing.get("policy") == LOWER_PRIORITY,
        max_priority_threshold=borrowing.get("maxPriorityThreshold"),
        stops_at_borrowing=fungibility.get("whenCanBorrow") != _TRY_NEXT,
        stops_at_preemption=fungibility.get("whenCanPreempt") in (_STOP, "Preempt"),
        prefers_preemption=fungibility.get("preference") == "PreemptionOverBorrowing",
        not_modelled=tuple(dict.fromkeys(text for field, text in _NOT_MODELLED.items() if spec.get(field))),
        checks=_checks(spec),
    )


def _checks(spec: Raw) -> tuple[tuple[str, tuple[str, ...]], ...]:
    rules: list[Raw] = [{"name": each} for each in _list(spec.get("admissionChecks"))]
    rules += items_at(spec, "admissionChecksStrategy", "admissionChecks")
    return tuple((text_at(rule, "name"), tuple(map(str, _list(rule.get("onFlavors"))))) for rule in rules)


def _list(value: object) -> list[object]:
    return list(value) if isinstance(value, list | tuple) else []


def _stop_policy(spec: Raw) -> str:
    one_of(spec, "stopPolicy", ("None", HOLD, HOLD_AND_DRAIN))
    return "" if spec.get("stopPolicy") in (None, "None") else str(spec["stopPolicy"])


def _weight(spec: Raw) -> int:
    weight = (spec.get("fairSharing") or {}).get("weight")
    return UNIT if weight is None else amount_of(weight)


def _checked_preemption(raw: Raw) -> Raw:
    one_of(raw, "withinClusterQueue", (NEVER, LOWER_PRIORITY, LOWER_OR_NEWER))
    one_of(raw, "reclaimWithinCohort", (NEVER, LOWER_PRIORITY, ANY))
    part(raw, "borrowWithinCohort", lambda inner: one_of(inner, "policy", (NEVER, LOWER_PRIORITY)))
    borrows = (raw.get("borrowWithinCohort") or {}).get("policy") == LOWER_PRIORITY
    if borrows and (raw.get("reclaimWithinCohort") or NEVER) == NEVER:
        raise invalid(
            "preempting while borrowing needs reclaimWithinCohort: LowerPriority or Any; set one of these, or remove "
            "borrowWithinCohort",
            "borrowWithinCohort",
        )
    return raw


def _checked_fungibility(raw: Raw) -> Raw:
    """``Borrow`` and ``Preempt`` are v1beta1's words for MayStopSearch."""
    one_of(raw, "whenCanBorrow", (_STOP, _TRY_NEXT, "Borrow"))
    one_of(raw, "whenCanPreempt", (_STOP, _TRY_NEXT, "Preempt"))
    one_of(raw, "preference", ("BorrowingOverPreemption", "PreemptionOverBorrowing"))
    return raw


def _group(raw: Raw) -> ResourceGroup:
    return ResourceGroup(_covered(raw), tuple(flavor["name"] for flavor in raw["flavors"]))


def _covered(group: Raw) -> tuple[str, ...]:
    """The group's coveredResources. If a shortened manifest omits them, the first flavor's resources."""
    of_first_flavor = (raw.get("name") or "" for raw in group["flavors"][0].get("resources") or ())
    return tuple(group.get("coveredResources") or of_first_flavor)


def _quotas(spec: Raw, *, has_parent: bool) -> dict[FlavorResource, Quota]:
    quotas: dict[FlavorResource, Quota] = {}
    seen_resources: set[str] = set()
    seen_flavors: set[str] = set()

    def read_group(group: Raw) -> None:
        if not group.get("flavors") or not _covered(group):
            raise missing("flavors", "at least one flavor with its resources")
        each({"coveredResources": _covered(group)}, "coveredResources", lambda name: _add_once(seen_resources, name))
        each(group, "flavors", lambda flavor: read_flavor_quotas(flavor, _covered(group)))

    def read_flavor_quotas(flavor: Raw, covered: tuple[str, ...]) -> None:
        name = need(flavor, "name", "the name of a ResourceFlavor")
        _add_once(seen_flavors, name)
        listed = each(flavor, "resources", lambda raw: _quota(raw, has_parent=has_parent))
        if sorted(resource for resource, _ in listed) != sorted(covered):
            names = ", ".join(resource for resource, _ in listed) or "nothing"
            raise found(names, f"one quota for each of coveredResources: {', '.join(covered)}", "resources")
        quotas.update(((name, resource), quota) for resource, quota in listed)

    each(spec, "resourceGroups", read_group)
    return quotas


def _add_once(seen: set[str], name: str) -> None:
    if name in seen:
        raise invalid(f"the resource or flavor {name} is listed twice; it may appear only once, in one resource group")
    seen.add(name)


def _quota(raw: Mapping[str, Any], *, has_parent: bool) -> tuple[str, Quota]:
    resource = need(raw, "name", "the name of a resource")
    nominal = amount_in(resource, need(raw, "nominalQuota", "a quantity"))
    limits = {
        name: part(raw, name, lambda value: amount_in(resource, value)) for name in ("borrowingLimit", "lendingLimit")
    }
    for name, limit in limits.items():
        if limit is not None and not has_parent:
            raise invalid(
                "a borrowing or lending limit needs a cohort to borrow from or lend to; name one in the spec, or "
                "remove the limit",
                name,
            )
    return resource, Quota(nominal, limits["borrowingLimit"], limits["lendingLimit"])


def check_lending_limits(queue: ClusterQueue) -> None:
    """Raise InputError if a lendingLimit exceeds the nominalQuota.

    This holds only for a ClusterQueue, since a Cohort also lends the quota of its children.
    """
    for (flavor, resource), quota in queue.quotas.items():
        if (quota.lending_limit or 0) > quota.nominal:
            text = f"a lendingLimit above the nominalQuota of {resource} in flavor {flavor}"
            raise found(text, "at most the nominalQuota", "resourceGroups")
