"""Reads what a cluster's Kueue has already decided. Any field of a dumped Workload may be missing.

If the user applies a pending Workload again, its new ``spec.active`` and ``requeueState`` are read. If the user deletes
a Workload, its job gets a new one at the end of the queue, active and without backoff.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from contextlib import suppress

from attrs import evolve

from gangsched.documents.kueue_configuration import KueueConfig
from gangsched.host.kueue.pod_sets import requests_of
from gangsched.host.kueue.topology.dumped import leaves_of
from gangsched.host.kueue.workload import Placement, PodSet, Usage, Workload
from gangsched.manifests import Decoder
from gangsched.manifests.dumps.common_fields import conditions
from gangsched.manifests.kueue.objects import Flavor, FlavorResource, amount_in
from gangsched.manifests.kueue.topology import request_in
from gangsched.manifests.kueue.workload import WorkloadView
from gangsched.manifests.reading.context import Context
from gangsched.manifests.reading.fields import Raw
from gangsched.manifests.reading.unchecked import items_at, text_at
from gangsched.manifests.workloads.keys import key_of
from gangsched_framework.errors import InputError
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import PodSpec


def owners_of(key: str, manifest: Raw) -> list[str]:
    """The keys of the job or the pods that own the dumped Workload. ``[key]`` if it has no owner."""
    namespace = text_at(manifest, "metadata", "namespace")
    owners = [key_of(each.kind, namespace, each.name) for each in WorkloadView(manifest).owners]
    return [owner for owner in owners if owner.startswith("Pod/")] or owners or [key]


def read_workload(context: Context, key: str, manifest: Raw, serial: int) -> Workload | None:
    """None if it has finished."""
    view, holding = WorkloadView(manifest), conditions(manifest, "True")
    if "Finished" in holding:
        return None
    created = _time(context, text_at(manifest, "metadata", "creationTimestamp"))
    workload = Workload(key, key.split("/")[1], created, serial, is_dumped=True)
    workload.uid = text_at(manifest, "metadata", "uid")
    workload.local_queue, workload.is_active = view.local_queue, view.is_active
    workload.priority = workload.pod_priority = view.priority
    workload.pod_sets = list(_pod_sets(view))
    workload.min_count = max((each.min_count for each in view.pod_sets), default=0)
    workload.admitted_by = view.admitted_by
    if workload.admitted_by:
        reserved = _time(context, text_at(holding.get("QuotaReserved"), "lastTransitionTime")) or created
        workload.admission = reserved - 2**63  # before every admission of the simulation
        workload.usage, workload.size, workload.was_ready = _usage(view, workload), workload.count, True
        workload.is_evicted = "Evicted" in holding
        workload.placements = _placements(view, workload)
        for pod_set in workload.pod_sets:
            pod_set.placement = pod_set.role if pod_set.role in workload.placements else ""
    return workload


def resume_timeouts(workload: Workload, manifest: Raw, context: Context, config: KueueConfig, now: int) -> None:
    """Give the Workload its state under ``waitForPodsReady``: its timeouts so far, its place in line and its timer.

    A timeout that has passed already shows that the cluster has a longer one, so it is left out.
    """
    view, by_type = WorkloadView(manifest), conditions(manifest)

    def since(condition: str) -> int:
        return _time(context, text_at(by_type.get(condition), "lastTransitionTime"))

    workload.timeouts = view.requeues
    ready, evicted = by_type.get("PodsReady", {}), by_type.get("Evicted", {})
    end = now
    if not workload.admitted_by:
        has_timed_out = view.holds("Evicted") and evicted.get("reason") == "PodsReadyTimeout"
        if has_timed_out and not config.requeues_by_creation:
            workload.timestamp = since("Evicted")
        end = _time(context, view.backoff_end)
    elif text_at(ready, "status") == "False" and view.holds("Admitted"):
        workload.was_ready = ready.get("reason") == "WaitForRecovery"
        if timeout := config.recovery_timeout if workload.was_ready else config.ready_timeout:
            end = since("PodsReady" if workload.was_ready else "Admitted") + timeout
    workload.timer = end if end > now else None


def _pod_sets(view: WorkloadView) -> Iterable[PodSet]:
    for each in view.pod_sets:
        template = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "pod"}, "spec": each.spec or None}
        with suppress(InputError):
            (pod,) = Decoder(strict=False).decode(template)
            assert isinstance(pod, Pod)
            request = request_in(each.topology_request)
            yield PodSet(each.name, pod.spec, requests_of(pod.spec), request, declared=each.count)


def _placements(view: WorkloadView, workload: Workload) -> dict[str, Placement]:
    declared = {pod_set.role: pod_set.requests for pod_set in workload.pod_sets}
    placements = {}
    for name, given in view.assignments.items():
        if (flavors := given.flavors) and (leaves := leaves_of(given.topology)):
            count = max(1, sum(leaves.values()) if given.pods is None else given.pods)
            charged = {each: _amount(each, given.usage.get(each)) // count for each in flavors}
            placements[name] = Placement(str(next(iter(flavors.values()))), declared.get(name, charged), leaves)
    return placements


def _usage(view: WorkloadView, workload: Workload) -> Usage:
    usage: Counter[FlavorResource] = Counter()
    declared, done = {pod_set.role: pod_set for pod_set in workload.pod_sets}, view.reclaimed
    for name, assignment in view.assignments.items():
        pod_set, count = declared.get(name), assignment.pods
        if count is None:
            count = pod_set.declared if pod_set else 1
        left = min(count, max(0, (pod_set.declared if pod_set else count) - done.get(name, 0)))
        for resource, flavor in assignment.flavors.items() if count > 0 else ():
            whole = _amount(resource, assignment.usage.get(resource))
            if not whole and pod_set is not None:
                whole = pod_set.requests.get(resource, 0) * count
            usage[str(flavor), resource] += whole * left // count
    return dict(usage)


def reserved_in(queue: Raw) -> Usage:
    """The usage that a dumped ClusterQueue reports."""
    flavors = items_at(queue, "status", "flavorsReservation") or items_at(queue, "status", "flavorsUsage")
    return {
        (text_at(flavor, "name"), text_at(each, "name")): _amount(text_at(each, "name"), each.get("total"))
        for flavor in flavors
        for each in items_at(flavor, "resources")
    }


def is_in_flavor(spec: PodSpec, flavor: Flavor) -> bool:
    return flavor.node_labels.items() <= (spec.node_selector or {}).items()


def without_flavors(spec: PodSpec, flavors: Iterable[Flavor], workload: Workload, own_keys: Iterable[str]) -> PodSpec:
    """The spec without the node labels of the flavors and of the Workload's leaves.

    ``own_keys``, the nodeSelector keys that the user wrote, are kept.
    """
    of_leaves = (key for each in workload.placements.values() for key, _ in next(iter(each.leaves), ()))
    added = {key for flavor in flavors for key in flavor.node_labels}.union(of_leaves).difference(own_keys)
    if not added:
        return spec
    selector = {key: value for key, value in (spec.node_selector or {}).items() if key not in added}
    return evolve(spec, node_selector=selector or None)


def _amount(resource: str, quantity: object) -> int:
    with suppress(InputError):
        return amount_in(resource, quantity)
    return 0


def _time(context: Context, text: str) -> int:
    with suppress(InputError):
        return context.engine_time(text)
    return 0
