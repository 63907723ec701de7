"""Finds the failed nodes of an admitted Workload, and places their pods again (node_controller.go)."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping

from attrs import evolve

from gangsched.host.kueue.topology.domains import Domains, is_tolerated, is_usable
from gangsched.host.kueue.topology.ledger import Ledger
from gangsched.host.kueue.topology.placing import IMPLIED, Ask, Misfit, place_one
from gangsched.host.kueue.workload import Leaf, Placement, PodSet, Workload
from gangsched.manifests.kueue.objects import Flavor
from gangsched.manifests.kueue.topology import REQUIRED, TopologyRequest
from gangsched_framework.objects import Node, Pod


def failed_hosts(ledger: Ledger, flavors: Mapping[str, Flavor], workload: Workload, pods: Iterable[Pod]) -> list[Leaf]:
    """The Workload's hosts that were deleted, and those that it cannot use and that its pods have left.

    A cordon counts too, because a cluster gives a cordoned node a taint.
    """
    hosts = ledger.hosts()
    unusable: dict[Leaf, Node] = {}
    for pod_set in workload.pod_sets:
        placement = workload.placements.get(pod_set.placement)
        if placement is not None and (flavor := flavors.get(placement.flavor)) is not None and flavor.levels:
            for leaf in filter(hosts.__contains__, placement.leaves):
                if not (is_usable(hosts[leaf]) and is_tolerated(hosts[leaf], pod_set.spec, flavor)):
                    unusable[leaf] = hosts[leaf]
    in_use = {pod.node_name for pod in pods if not pod.deleting} if unusable else ()
    deleted = [leaf for leaf in workload.lost_hosts if leaf not in hosts]
    return [*deleted, *(leaf for leaf, node in unusable.items() if node.name not in in_use)]


def without_host(
    ledger: Ledger, flavors: Mapping[str, Flavor], workload: Workload, failed: Leaf
) -> dict[str, Placement] | None:
    """The Workload's placements, with the pods of the failed host placed elsewhere. None if they have no place."""
    placements = dict(workload.placements)
    added: list[Placement] = []
    for name, old in workload.placements.items():
        if failed not in old.leaves:
            continue
        kept = {leaf: count for leaf, count in old.leaves.items() if leaf != failed}
        pod_set = next((each for each in workload.pod_sets if each.placement == name), None)
        flavor = flavors.get(old.flavor)
        if pod_set is None:  # a dump has no pod of this pod set, so there is none to move
            placements[name] = evolve(old, leaves=kept)
            continue
        if flavor is None or (new := _replacement(ledger, flavor, pod_set, kept, old.leaves[failed], added)) is None:
            return None
        added.append(new)
        merged, number_of = Counter(kept) + Counter(new.leaves), ledger.domains(flavor).number_of
        placements[name] = evolve(
            old, leaves={leaf: merged[leaf] for leaf in sorted(merged, key=number_of.__getitem__)}
        )
    return placements


def _replacement(
    ledger: Ledger, flavor: Flavor, pod_set: PodSet, kept: Mapping[Leaf, int], count: int, beside: list[Placement]
) -> Placement | None:
    request = pod_set.topology or IMPLIED
    if not flavor.levels or not set(request.levels) <= set(flavor.levels):
        return None
    domains = ledger.domains(flavor)
    if any(leaf not in domains.number_of for leaf in kept):
        return None  # Kueue calls such an assignment stale
    within = _domain_to_stay_in(domains, request, kept, count)
    if request.slices and count % request.slices[0][1]:
        whole = [layer for layer in request.slices if count % layer[1] == 0]
        request = request._replace(slices=tuple(whole[-1:]))
    found = place_one(ledger, Ask(pod_set, count, request, flavor), beside, within=within)
    return None if isinstance(found, Misfit) else found[0]


def _domain_to_stay_in(
    domains: Domains, request: TopologyRequest, kept: Mapping[Leaf, int], count: int
) -> range | None:
    """The leaves of the domain of the narrowest broken slice, or else of the required domain. None allows all."""
    levels = domains.flavor.levels
    for label, size in reversed(request.slices):
        if count % size:
            level = levels.index(label)
            pods: Counter[int] = Counter()
            for leaf, each in kept.items():
                pods[domains.above(leaf, level)] += each
            if (broken := next((each for each in pods if (pods[each] + count) % size == 0), None)) is not None:
                return domains.leaves_below(level, broken)
    if request.mode != REQUIRED or not kept:
        return None
    level = levels.index(request.level)
    return domains.leaves_below(level, domains.above(next(iter(kept)), level))
