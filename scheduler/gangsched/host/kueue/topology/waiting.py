"""Says why a pending Workload has no place in a Topology: at which level, what fits there, and who is in the way."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice, product

import numpy as np
from attrs import evolve, frozen

from gangsched.host.jobs.owners import belongs_to_node
from gangsched.host.kueue.flavors import Assigner, Chosen
from gangsched.host.kueue.quota import Queue
from gangsched.host.kueue.topology.domains import Counts
from gangsched.host.kueue.topology.ledger import Ledger, counted_leaves
from gangsched.host.kueue.topology.placing import Ask, Misfit, place_one
from gangsched.host.kueue.workload import Together, Usage, Workload
from gangsched.manifests.kueue.objects import FlavorResource
from gangsched_framework.objects import Node, Pod

_MOST_CHOICES = 64
"""The most combinations of flavors that are tried. With more, no answer is final."""
_ENDLESS = 2**62


@frozen
class Unplaced:
    """Why a Workload has no place, at the smallest size that it accepts.

    If ``is_final``, it has none even if all other jobs end, and the other fields describe that empty cluster.
    """

    is_final: bool
    refusal: str = ""
    """A clause on a fault that no free room would end. If it is set, only ``ask`` may be set besides."""
    ask: Ask | None = None
    """The pod set that has no place, with its count, request, flavor and leader."""
    domain: tuple[tuple[str, str], ...] = ()
    """The labels of the best domain, down to the required level. Empty if no level is required.

    The best has the most room among those that hold the pods when they are empty.
    """
    fitting: int = 0
    """How many of the pods fit in that domain, or in the whole flavor: in whole slices, and beside the leader."""
    nodes: tuple[Node, ...] = ()
    """The usable nodes of that domain, or of the whole flavor."""
    holders: tuple[Workload, ...] = ()
    """The Workloads that hold room there, those with the most pods first."""
    other_pods: tuple[Pod, ...] = ()
    """The pods there that Kueue has not placed, the largest first. Those that belong to their node are left out."""


def why_unplaced(assigner: Assigner, workload: Workload, queue: Queue, emptied: Ledger) -> Unplaced | None:
    """None if its place is not what holds the Workload back.

    That is so if it has a place in flavors with free quota, or if it lacks quota and has a place on an empty cluster.
    ``emptied`` is the ledger of that cluster.
    """
    if (ledger := queue.ledger) is None:
        return None
    counts = [workload.smallest_size(pod_set) for pod_set in workload.pod_sets]
    choices = list(islice(_choices(assigner, workload, queue, counts), _MOST_CHOICES + 1))
    usable = [
        (assigner.placer(workload, queue, counts, chosen), usage)
        for chosen, usage in choices
        if all(amount <= queue.capacity(key) for key, amount in usage.items())
    ]
    if_empty = [placer.on(emptied).place() for placer, _ in usable]
    if len(choices) <= _MOST_CHOICES and (best := _best(if_empty)):
        return evolve(_described(emptied, emptied, best), is_final=True)
    # A flavor that is too small even when it is empty explains nothing, since another one is large enough.
    hopeful = [each for each, outcome in zip(usable, if_empty, strict=True) if not isinstance(outcome, Misfit)]
    best = _best([placer.place() for placer, usage in hopeful if queue.fits(usage)])
    return None if best is None else _described(ledger, emptied, best)


def _choices(
    assigner: Assigner, workload: Workload, queue: Queue, counts: Sequence[int]
) -> Iterator[tuple[Chosen, Usage]]:
    """Each way to give the pod sets flavors that suit them, with the quota that it needs."""
    needs: list[tuple[Together, dict[str, int]]] = []
    options: list[list[str]] = []
    for together in workload.groups():
        totals, pod_sets = assigner.totals_of(workload, queue, counts, together), workload.pod_sets
        for group in queue.spec.groups:
            if amounts := {name: totals[name] for name in group.resources if name in totals}:
                needs.append((together, amounts))
                options.append(
                    [
                        name
                        for name in group.flavors
                        if not any(assigner.mismatch(name, pod_sets[at], queue) for at in together)
                    ]
                )
    for flavors in product(*options):
        chosen: list[dict[str, str]] = [{} for _ in counts]
        usage: Counter[FlavorResource] = Counter()
        for flavor, (together, amounts) in zip(flavors, needs, strict=True):
            usage.update({(flavor, resource): amount for resource, amount in amounts.items() if amount})
            for index in together:
                chosen[index].update(dict.fromkeys(amounts, flavor))
        yield chosen, dict(usage)


def _best(outcomes: Sequence[object]) -> Misfit | None:
    """The misfit that comes closest to a place. None unless all outcomes are misfits."""
    misfits = [each for each in outcomes if isinstance(each, Misfit)]
    if len(misfits) < len(outcomes):
        return None
    return max(misfits, key=lambda each: -1 if each.shortfall is None else each.shortfall.pods, default=None)


def _described(ledger: Ledger, emptied: Ledger, misfit: Misfit) -> Unplaced:
    ask, shortfall = misfit.ask, misfit.shortfall
    if ask is None or shortfall is None:
        return Unplaced(False, misfit.refusal, ask)
    domains, levels = ledger.domains(ask.flavor), ask.flavor.levels
    leaves, path, fitting = range(len(domains.leaves)), tuple[str, ...](), shortfall.pods
    if shortfall.by_domain is not None:
        level, best = levels.index(ask.request.level), _best_domain(emptied, ask, shortfall.by_domain)
        leaves, path = domains.leaves_below(level, best), domains.paths[level][best]
        fitting = int(shortfall.by_domain[best])
    held: Counter[Workload] = Counter()
    for holder, placements in ledger.holders().items():
        for placement in placements:
            held[holder] += sum(pods for leaf, pods in counted_leaves(domains, placement).items() if leaf in leaves)
    nodes = {node.name: node for leaf in leaves for node in domains.nodes[leaf]}
    others = [pod for pod in ledger.other_pods() if pod.node_name in nodes and not belongs_to_node(pod)]
    return Unplaced(
        False,
        ask=ask,
        domain=tuple(zip(levels, path, strict=False)),
        fitting=fitting,
        nodes=tuple(nodes.values()),
        holders=tuple(sorted(+held, key=lambda each: (-held[each], each.key))),
        other_pods=tuple(sorted(others, key=lambda pod: (-_weight(pod, ask), pod.key))),
    )


def _best_domain(emptied: Ledger, ask: Ask, room: Counts) -> int:
    """A small domain may have the most room now, but waiting for it is of no use."""
    too_many = place_one(emptied, evolve(ask, count=_ENDLESS))  # its shortfall tells the room of each empty domain
    shortfall = too_many.shortfall if isinstance(too_many, Misfit) else None
    if_empty = None if shortfall is None else shortfall.by_domain
    assert if_empty is not None
    is_large_enough = if_empty >= ask.count
    return int((np.where(is_large_enough, room, -1) if is_large_enough.any() else room).argmax())


def _weight(pod: Pod, ask: Ask) -> float:
    """The room that the pod takes, in pods of the pod set, by the resource of which it takes the most."""
    taken = pod.usage.requested
    return max((taken.get(name) / amount for name, amount in ask.pod_set.requests.items() if amount), default=0)
