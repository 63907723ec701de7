"""Turns the domains of a set's constraints into node labels, by the cluster's ClusterTopologyBinding."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise

from gangsched.documents.errors import describe, found, invalid, not_one_of, printable
from gangsched.manifests.workloads.grove.binding import BINDING, levels_of
from gangsched.manifests.workloads.grove.model import CliqueSet, Constraint
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.errors import path_text
from gangsched_framework.volcano.tiers import VOLCANO


def topology_keys(workload: Workload, clique_set: CliqueSet) -> dict[str, str]:
    """Return the node label of each domain, or none if the input lacks the binding. Raises InputError as Grove does."""
    constraints = clique_set.constraints
    if not constraints:
        return {}
    if clique_set.scheduler == VOLCANO:
        raise invalid("Grove refuses a topology constraint under volcano; remove it", *constraints[0].path)
    name = _binding_name(constraints)
    for each in constraints:
        if each.preferred:
            workload.unmodelled(path_text((*each.path, "pack", "preferred")))
    if (binding := workload.find(BINDING, name)) is None:
        workload.context.warn_once(
            f"binding {name}",
            f"the {BINDING.kind} {printable(name)} is not in the input, so the topology constraints are not modelled; "
            f"add the output of: kubectl get {BINDING.kind.lower()}s -o yaml",
        )
        return {}
    keys = levels_of(binding)
    for each in constraints:
        for domain in filter(None, (each.required, each.preferred)):
            if domain not in keys:
                raise not_one_of(domain, keys, *each.path)
    widest_first = list(keys)
    for parent, child in _nested(clique_set):
        if widest_first.index(child.required) < widest_first.index(parent.required):
            allowed = f"{printable(parent.required)}, as in {path_text(parent.path)}, or a narrower domain"
            raise found(describe(child.required), allowed, *child.path)
    return keys


def _binding_name(constraints: list[Constraint]) -> str:
    first = constraints[0].binding
    for each in constraints:
        if each.binding != first:
            raise found(describe(each.binding), f"{describe(first)}, because a set has one {BINDING.kind}", *each.path)
    return first


def _nested(clique_set: CliqueSet) -> Iterator[tuple[Constraint, Constraint]]:
    """Yield each constraint that requires a domain, after the nearest one above it that does."""
    top = clique_set.constraint
    chains = [(top, None, clique.constraint) for clique in clique_set.free]
    for chain in (*chains, *((top, g.constraint, each.constraint) for g in clique_set.groups for each in g.cliques)):
        required = [each for each in chain if each and each.required]
        yield from pairwise(required)
