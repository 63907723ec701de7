"""What a cluster refuses in Kueue's objects, beyond what ``objects`` refuses while it reads them.

The model can work with such an object, so it still loads. The rules are those of the CRDs and webhooks of Kueue 0.19.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from gangsched.documents.errors import Step, describe, found, invalid, missing, not_one_of
from gangsched.manifests.reading.amounts import amount_of, require_int_or_text
from gangsched.manifests.reading.fields import Raw, errors_of, need, one_of, unique
from gangsched.manifests.reading.names import DNS_LABEL, DNS_SUBDOMAIN, require_qualified, validate_labels
from gangsched.manifests.reading.shapes import shape
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.manifests.validation.cluster import validate_taint
from gangsched.manifests.validation.pods import validate_toleration
from gangsched.manifests.validation.selectors import validate_label_selector
from gangsched_framework.errors import InputError

Refusals = Iterator[InputError]

_TRY_NEXT = "TryNextFlavor"
_MOST_GROUPS, _MOST_IN_A_LIST, _MOST_IN_A_QUEUE, _MOST_QUOTAS_IN_A_GROUP = 16, 64, 256, 512
_MOST_IN_A_FLAVOR, _LONGEST_DESCRIPTION = 8, 2048
_MERGE_POLICIES = ("IdenticalPodTemplates", "IdenticalWorkloadSchedulingRequirements")
_QUANTITIES = ("nominalQuota", "borrowingLimit", "lendingLimit")
_NEVER_EMPTY = (
    *((name,) for name in ("cohortName", "cohort", "parentName", "topologyName", "queueingStrategy", "stopPolicy")),
    *(("flavorFungibility", name) for name in ("whenCanBorrow", "whenCanPreempt", "preference")),
    *(("preemption", name) for name in ("withinClusterQueue", "reclaimWithinCohort")),
    ("preemption", "borrowWithinCohort", "policy"),
)
"""The fields of a spec for which the reader takes empty text as unset, while the schema refuses it."""


def refusals(manifest: Raw) -> list[InputError]:
    """Return an error for each rule of Kueue's CRDs and webhooks that the manifest breaks.

    The manifest must be a Kueue object that gangsched has already parsed. Each error holds the path of the invalid
    field.
    """
    kind, spec = manifest["kind"], manifest.get("spec") or {}
    version = version_of(manifest)
    if kind == "WorkloadPriorityClass":
        is_too_long = version == "v1beta2" and len(manifest.get("description") or "") > _LONGEST_DESCRIPTION
        return [
            invalid(f"the description may have at most {_LONGEST_DESCRIPTION:,} characters", "description")
        ] * is_too_long
    if kind not in _RULES:
        return []
    if not isinstance(spec, Mapping):
        return [found(describe(spec), "an object", "spec")]
    errors = [found("empty text", "a value, or no such field", *at) for at in _NEVER_EMPTY if dig(spec, *at) == ""]
    return [error.under("spec") for error in (*errors, *_RULES[kind](spec, version))]


def version_of(manifest: Raw) -> str:
    return text_at(manifest, "apiVersion").rpartition("/")[2]


def cohort_fields(version: str) -> tuple[str, str]:
    """Return the ClusterQueue field that names the cohort, as a pair: its name in API ``version``, and its name in
    Kueue's other API version.

    The field is ``cohortName`` in v1beta2 and ``cohort`` in v1beta1.
    """
    return ("cohortName", "cohort") if version == "v1beta2" else ("cohort", "cohortName")


def lacks_node_labels(flavor: Raw) -> bool:
    """Return whether a ResourceFlavor's spec sets ``topologyName`` without ``nodeLabels``.

    Kueue rejects such a spec.
    """
    return bool(flavor.get("topologyName")) and not flavor.get("nodeLabels")


def _at_most(most: int, count: int, what: str, *path: Step) -> Refusals:
    if count > most:
        yield found(f"{count:,} {what}", f"at most {most}", *path)


# --- ClusterQueues, Cohorts and LocalQueues ---------------------------------------------------------------------------


def _of_cluster_queue(spec: Raw, version: str) -> Refusals:
    own, other = cohort_fields(version)
    if spec.get(other):
        yield invalid(f"{other} is not a field of {version}, which calls it {own}", other)
    yield from _of_resource_groups(spec)
    yield from _of_totals(items_at(spec, "resourceGroups"))
    yield from _of_weight(spec)
    yield from _of_fractions(spec)
    yield from errors_of(validate_label_selector, spec.get("namespaceSelector") or {}, at=("namespaceSelector",))
    yield from (error.under("flavorFungibility") for error in _of_fungibility(spec, version))
    yield from _of_checks(spec, version)
    if spec.get("admissionScope") is not None:
        modes = ("UsageBasedAdmissionFairSharing", "NoAdmissionFairSharing")
        yield from _of_required_word(spec, modes, "admissionScope", "admissionMode")
    if spec.get("concurrentAdmissionPolicy") is not None:
        modes = ("TryPreferredFlavors", "RetainFirstAdmission")
        yield from _of_required_word(spec, modes, "concurrentAdmissionPolicy", "migration", "mode")


def _of_cohort(spec: Raw, version: str) -> Refusals:
    if spec.get("parent") and version != "v1alpha1":
        yield invalid(f"parent is not a field of {version}, which calls it parentName", "parent")
    yield from _of_resource_groups(spec)
    yield from _of_weight(spec)
    yield from _of_fractions(spec)


def _of_local_queue(spec: Raw, _version: str) -> Refusals:
    yield from errors_of(DNS_SUBDOMAIN.require, spec["clusterQueue"], "clusterQueue")
    yield from _of_fractions(spec)


def _of_fractions(spec: Raw) -> Refusals:
    yield from errors_of(require_int_or_text, dig(spec, "fairSharing", "weight"), at=("fairSharing", "weight"))
    for path, quota in _quotas(spec):
        for name in _QUANTITIES:
            yield from errors_of(require_int_or_text, quota.get(name), at=(*path, name))


def _quotas(spec: Raw) -> Iterator[tuple[tuple[Step, ...], Raw]]:
    for group_index, group in enumerate(items_at(spec, "resourceGroups")):
        for flavor_index, flavor in enumerate(items_at(group, "flavors")):
            for index, quota in enumerate(items_at(flavor, "resources")):
                yield ("resourceGroups", group_index, "flavors", flavor_index, "resources", index), quota


def _of_resource_groups(spec: Raw) -> Refusals:
    groups = items_at(spec, "resourceGroups")
    yield from _at_most(_MOST_GROUPS, len(groups), "groups", "resourceGroups")
    for index, group in enumerate(groups):
        yield from (error.under("resourceGroups", index) for error in _of_resource_group(group))


def _of_resource_group(group: Raw) -> Refusals:
    covered, flavors = list(group.get("coveredResources") or ()), items_at(group, "flavors")
    if not covered:
        yield missing("coveredResources", "the names of the group's resources")
    yield from _at_most(_MOST_IN_A_LIST, len(covered), "resources", "coveredResources")
    yield from _at_most(_MOST_IN_A_LIST, len(flavors), "flavors", "flavors")
    for index, resource in enumerate(covered):
        yield from errors_of(require_qualified, resource, at=("coveredResources", index))
    for index, flavor in enumerate(flavors):
        yield from errors_of(DNS_SUBDOMAIN.require, flavor["name"], at=("flavors", index, "name"))
        names = [quota["name"] for quota in flavor["resources"]]
        if covered and names != covered:
            order = f"the order of coveredResources: {', '.join(covered)}"
            yield found(", ".join(names), order, "flavors", index, "resources")


def _of_totals(groups: list[Raw]) -> Refusals:
    for field, what in (("flavors", "flavors"), ("coveredResources", "resources")):
        count = sum(len(group.get(field) or ()) for group in groups)
        yield from _at_most(_MOST_IN_A_QUEUE, count, what, "resourceGroups")
    for index, group in enumerate(groups):
        count = sum(len(flavor["resources"]) for flavor in group["flavors"])
        yield from _at_most(_MOST_QUOTAS_IN_A_GROUP, count, "quotas", "resourceGroups", index)


def _of_weight(spec: Raw) -> Refusals:
    weight = dig(spec, "fairSharing", "weight")
    if weight is not None and amount_of(weight) == 1:  # in nano-units, to which a smaller weight is rounded up
        yield found(describe(weight), "0, or more than 1n", "fairSharing", "weight")


def _of_fungibility(spec: Raw, version: str) -> Refusals:
    fungibility = spec.get("flavorFungibility") or {}
    for field, old_word in (("whenCanBorrow", "Borrow"), ("whenCanPreempt", "Preempt")):
        if version == "v1beta2" and fungibility.get(field) == old_word:
            yield found(old_word, "MayStopSearch, as v1beta2 calls it", field)
    # By default, whenCanBorrow is MayStopSearch and whenCanPreempt is TryNextFlavor.
    when = (fungibility.get("whenCanBorrow"), fungibility.get("whenCanPreempt") or _TRY_NEXT)
    if fungibility.get("preference") and when != (_TRY_NEXT, _TRY_NEXT):
        yield invalid(
            f"a flavorFungibility preference needs {_TRY_NEXT} in both whenCanBorrow and whenCanPreempt", "preference"
        )


def _of_required_word(spec: Raw, words: tuple[str, ...], *path: str) -> Refusals:
    word = text_at(spec, *path)
    if not word:
        yield found("nothing", " or ".join(words), *path)
    elif word not in words:
        yield not_one_of(word, words, *path)


def _of_checks(spec: Raw, version: str) -> Refusals:
    if spec.get("admissionChecks") and version == "v1beta2":
        yield invalid(
            "admissionChecks is not a field of v1beta2; list the checks in admissionChecksStrategy", "admissionChecks"
        )
    strategy = spec.get("admissionChecksStrategy")
    if strategy is not None:
        flavors = [flavor["name"] for group in items_at(spec, "resourceGroups") for flavor in group["flavors"]]
        errors = list(errors_of(_require_shape, "AdmissionChecksStrategy", strategy))
        for error in errors or _of_strategy(strategy, flavors, version):
            yield error.under("admissionChecksStrategy")


def _require_shape(name: str, value: object) -> None:
    shape(name).check(value, lambda _field, _owner: None)


def _of_strategy(strategy: Raw, flavors: list[str], version: str) -> Refusals:
    rules = items_at(strategy, "admissionChecks")
    if version == "v1beta2":
        if not rules:
            yield missing("admissionChecks", "at least one check")
        yield from _at_most(_MOST_IN_A_LIST, len(rules), "checks", "admissionChecks")
        yield from errors_of(unique, strategy, "admissionChecks", lambda rule: rule.get("name"), "name")
    for index, rule in enumerate(rules):
        path = ("admissionChecks", index)
        yield from errors_of(need, rule, "name", "the name of an AdmissionCheck", at=path)
        if version == "v1beta2":
            yield from errors_of(unique, rule, "onFlavors", str, at=path)
        for flavor in rule.get("onFlavors") or ():
            if flavor not in flavors:
                yield not_one_of(flavor, flavors or ["a flavor of this queue"], *path, "onFlavors")


# --- ResourceFlavors and AdmissionChecks ------------------------------------------------------------------------------


def _of_flavor(spec: Raw, _version: str) -> Refusals:
    if lacks_node_labels(spec):
        yield missing("nodeLabels", "at least one node label, since topologyName is set")
    if spec.get("topologyName"):
        yield from errors_of(DNS_SUBDOMAIN.require, spec["topologyName"], "topologyName")
    for field in ("nodeLabels", "nodeTaints", "tolerations"):
        yield from _at_most(_MOST_IN_A_FLAVOR, len(spec.get(field) or ()), "entries", field)
    yield from errors_of(validate_labels, spec.get("nodeLabels") or {}, "nodeLabels")
    yield from errors_of(unique, spec, "nodeTaints", lambda taint: (taint.get("key"), taint.get("effect")))
    for field, validate in (("nodeTaints", validate_taint), ("tolerations", _validate_toleration)):
        for index, item in enumerate(items_at(spec, field)):
            yield from errors_of(validate, item, at=(field, index))


def _validate_toleration(raw: Raw) -> None:
    one_of(raw, "operator", ("Equal", "Exists"))  # a pod may also use Lt and Gt
    # The CEL rules ask whether a field is present. So an empty key counts as a key, and other empty fields are refused.
    validate_toleration({**raw, "key": "any"} if raw.get("key") == "" else raw)
    for field in ("operator", "effect", *["value"] * (raw.get("operator") == "Exists")):
        if raw.get(field) == "":
            raise found("empty text", "no such field", field)


def _of_admission_check(spec: Raw, _version: str) -> Refusals:
    if errors := list(errors_of(_require_shape, "AdmissionCheckSpec", spec)):
        yield from errors
        return
    yield from errors_of(need, spec, "controllerName", "the name of a controller")
    if (parameters := spec.get("parameters")) is not None:
        yield from errors_of(_validate_parameters, parameters, at=("parameters",))


def _validate_parameters(raw: Raw) -> None:
    DNS_SUBDOMAIN.require(need(raw, "apiGroup", "an API group"), "apiGroup")
    need(raw, "kind", "a kind")
    DNS_LABEL.require(need(raw, "name", "the name of an object"), "name")


def _of_request_config(spec: Raw, _version: str) -> Refusals:
    yield from errors_of(_require_shape, "ProvisioningConfigSpec", spec)
    class_name = text_at(spec, "provisioningClassName")
    if not class_name:
        yield missing("provisioningClassName", "the name of a class")
    else:
        yield from errors_of(DNS_SUBDOMAIN.require, class_name, "provisioningClassName")
    yield from errors_of(one_of, spec, "podSetMergePolicy", _MERGE_POLICIES)


_RULES: Mapping[str, Callable[[Raw, str], Refusals]] = {
    "ClusterQueue": _of_cluster_queue,
    "Cohort": _of_cohort,
    "LocalQueue": _of_local_queue,
    "ResourceFlavor": _of_flavor,
    "AdmissionCheck": _of_admission_check,
    "ProvisioningRequestConfig": _of_request_config,
}
