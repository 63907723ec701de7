"""Reads Kueue's Workloads, of the APIs v1beta2 and v1beta1, as what was submitted and when it ran."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from sys import intern
from typing import Any, NamedTuple

from gangsched.documents.errors import found, missing, printable
from gangsched.manifests import Decoder
from gangsched.manifests.kueue.objects import amount_in, priority_class_in
from gangsched.manifests.kueue.store import is_of_kueue
from gangsched.manifests.kueue.topology import ANNOTATIONS
from gangsched.manifests.kueue.workload import Assignment, PodSetView, WorkloadView
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import dig, items_at, text_at
from gangsched.traces.history.podless import pod_counts
from gangsched.traces.history.workload_timeline import Status, read_status, whole
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Pod, PodSpec

_OF_POD = ("nodeSelector", "tolerations", "overhead", "resources", "hostNetwork")
_OF_CONTAINER = ("resources", "ports", "restartPolicy")
"""The fields of a template that a replay obeys. Without the others, most Workloads share a few specs."""
_NOT_MODELLED_IN_POD = ("topologySpreadConstraints", "resourceClaims", "runtimeClassName")

_OTHER_USAGE = (
    "[Workload was|Workloads were] charged different quota than [its|their] pod templates request, as happens with a "
    "LimitRange or a resource transformation. The replay uses the templates' requests"
)


class PodSet(NamedTuple):
    """``minimum`` is 0 unless it allows a partial admission. ``topology`` has the annotations that ask for a place."""

    name: str
    pods: int
    minimum: int
    admitted: int
    spec: PodSpec
    topology: Mapping[str, str]
    flavors: tuple[str, ...] = ()
    """The ResourceFlavors of its last admission."""


class Workload(NamedTuple):
    """What was submitted, and its ``status``."""

    namespace: str
    name: str
    owner: str
    is_replica: bool
    """Whether it is of pods that are restarted for ever, such as a Deployment's. Its owners are only those pods."""
    queue: str
    priority: int
    priority_class: str
    """Its WorkloadPriorityClass, or ''."""
    pods_preempt: bool
    """False if the priority is only Kueue's, from a WorkloadPriorityClass."""
    time_limit: int
    """In seconds, or 0."""
    pod_sets: tuple[PodSet, ...]
    status: Status
    """Its ``doubts`` include those about what was submitted."""


def is_variant(manifest: Raw) -> bool:
    """Whether concurrent admission has made this copy of another Workload, to try one flavor."""
    return WorkloadView(manifest).is_owned_by("Workload")


class WorkloadReader:
    """Pod sets whose templates schedule alike share one spec."""

    def __init__(self, decoder: Decoder) -> None:
        self._decoder = decoder
        self._specs: dict[str, PodSpec] = {}

    def read(self, manifest: Raw) -> Workload:
        """Raises InputError."""
        namespace, name = text_at(manifest, "metadata", "namespace") or "default", text_at(manifest, "metadata", "name")
        try:
            if manifest.get("kind") != "Workload" or not is_of_kueue(manifest):
                written = printable(f"{manifest.get('apiVersion')} {manifest.get('kind')}")
                raise found(f'podSets in a "{written}"', "a Workload of kueue.x-k8s.io/v1beta2 or v1beta1")
            if not name:
                raise missing("name", "the Workload's name").under("metadata")
            return self._workload(manifest, intern(namespace), name)
        except InputError as problem:
            problem.label = f"Workload/{namespace}/{name}"
            raise

    def _workload(self, manifest: Raw, namespace: str, name: str) -> Workload:
        view = WorkloadView(manifest)
        written, assignments = view.pod_sets, view.assignments
        status, pod_sets = read_status(manifest), self._pod_sets(written, assignments)
        status.doubts.extend(_not_modelled(manifest, written))
        if _uses_other_quota(assignments, pod_sets):
            status.doubts.append(_OTHER_USAGE)
        owner = next(iter(view.owners), None)
        return Workload(
            namespace=namespace,
            name=name,
            owner="" if owner is None else f"{owner.kind}/{owner.name}",
            is_replica=owner is not None
            and owner.kind == "Pod"
            and all(each.spec.get("restartPolicy") == "Always" for each in written),
            queue=intern(view.local_queue),
            priority=whole(manifest, "spec", "priority", least=-(2**31)) or 0,
            priority_class=intern(priority_class_in(manifest.get("spec"))),
            pods_preempt=any(each.spec.get("priorityClassName") for each in written),
            time_limit=whole(manifest, "spec", "maximumExecutionTimeSeconds") or 0,
            pod_sets=pod_sets,
            status=status,
        )

    def _pod_sets(self, written: list[PodSetView], assignments: Mapping[str, Assignment]) -> tuple[PodSet, ...]:
        """Those that have pods. A Ray worker group, for one, may have none."""
        pod_sets = []
        for index, (each, count) in enumerate(zip(written, pod_counts(written), strict=True)):
            try:
                minimum = whole(each.raw, "minCount", most=count) or 0
                spec = self._spec(each.spec)
            except InputError as problem:
                raise problem.under("spec", "podSets", index) from None
            given = assignments.get(each.name, Assignment())
            admitted = given.pods if given.pods and 0 < given.pods < count else count
            if count:
                flavors = tuple(sorted({intern(name) for name in given.flavors.values() if isinstance(name, str)}))
                annotations = each.annotations
                topology = {key: text for key in ANNOTATIONS if annotations and (text := text_at(annotations, key))}
                pod_sets.append(PodSet(intern(each.name), count, minimum, admitted, spec, topology, flavors))
        return tuple(pod_sets)

    def _spec(self, raw: Any) -> PodSpec:
        if not items_at(raw, "containers"):
            raise missing("containers", "a list of containers").under("template", "spec")
        kept = {name: raw[name] for name in _OF_POD if raw.get(name)}
        if affinity := dig(raw, "affinity", "nodeAffinity"):
            kept["affinity"] = {"nodeAffinity": affinity}
        for field in ("containers", "initContainers"):
            kept[field] = [
                {"name": f"{field.lower()}-{at}", **{name: each[name] for name in _OF_CONTAINER if name in each}}
                for at, each in enumerate(items_at(raw, field))
            ]
        key = json.dumps(kept)
        if key not in self._specs:
            template = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": kept}
            try:
                (pod,) = self._decoder.decode(template)
            except InputError as problem:
                raise problem.under("template") from None
            assert isinstance(pod, Pod)
            self._specs[key] = pod.spec
        return self._specs[key]


def _uses_other_quota(assignments: Mapping[str, Assignment], pod_sets: tuple[PodSet, ...]) -> bool:
    for pod_set in pod_sets:
        usage, requested = assignments.get(pod_set.name, Assignment()).usage, pod_set.spec.requests.requested
        for resource, quantity in usage.items():
            try:
                used = amount_in(resource, quantity)
            except InputError as problem:
                raise problem.under("status", "admission", "podSetAssignments", "resourceUsage", resource) from None
            if resource != "pods" and used != requested.get(resource) * pod_set.admitted:
                return True
    return False


def _not_modelled(manifest: Raw, written: list[PodSetView]) -> Iterator[str]:
    """A warning for each thing that the Workload asks for, and that a table cannot say."""
    fields = [name for name in ("admissionChecks", "clusterName") if dig(manifest, "status", name)]
    for spec in (each.spec for each in written):
        fields += [name for name in _NOT_MODELLED_IN_POD if dig(spec, name)]
        fields += [name for name in ("podAffinity", "podAntiAffinity") if dig(spec, "affinity", name)]
    return (
        intern(f"[Workload has|Workloads have] {name}, which is not modelled in a list of Workloads") for name in fields
    )
