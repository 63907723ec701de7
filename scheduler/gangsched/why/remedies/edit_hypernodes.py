"""Remedies that widen a job's networkTopology, or add members to a HyperNode."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from attrs import asdict, evolve

from gangsched.manifests.writing.parts import written
from gangsched.why.causes.hypernodes import volcano_group
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.proof import Prover
from gangsched.why.state.cluster import Cluster, Finding
from gangsched_framework.hypernodes import HyperNode, NetworkTopology, SubGroupPolicy
from gangsched_framework.objects import Group, Node
from gangsched_framework.pod_spec import LabelSelector
from gangsched_framework.volcano.topology import selected_rows


def widen_topology(cluster: Cluster, _finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Relax the networkTopology step by step: each higher tier, then soft mode, then no constraint.

    Each step tries the job's constraint first, then that of its subgroups, then both.
    """
    group = volcano_group(prover.given, prover.goal)
    if group is None:
        return
    topology = cluster.topology

    def height(wish: NetworkTopology | None) -> int:
        if wish is None or not wish.hard:
            return topology.top.tier + (wish is None)
        return topology.tier_names.get(wish.tier_name, topology.top.tier) if wish.tier is None else wish.tier

    tiers = (NetworkTopology(tier=tier) for tier in topology.by_tier if tier < topology.top.tier)
    for wider in (*tiers, NetworkTopology(hard=False), None):
        own = max(group.network_topology, wider, key=height)
        parts = tuple(evolve(p, network_topology=max(p.network_topology, wider, key=height)) for p in group.sub_groups)
        for edit in dict.fromkeys(((own, group.sub_groups), (group.network_topology, parts), (own, parts))):
            if edit != (group.network_topology, group.sub_groups):
                yield prover.proved(_widened(group, evolve(group, network_topology=edit[0], sub_groups=edit[1]), wider))


def _widened(old: Group, new: Group, wider: NetworkTopology | None) -> Remedy:
    spec: dict[str, Any] = {}
    whose = []
    if new.network_topology != old.network_topology:
        spec["networkTopology"] = wider and {"highestTierAllowed": None, "highestTierName": None, **written(wider)}
        whose.append("the job")
    if new.sub_groups != old.sub_groups:
        spec["subGroupPolicy"] = [*map(_policy, new.sub_groups)]
        whose.append("its subgroups")
    change, field = Change(patch=((new, {"spec": spec}),)), f"the networkTopology of {' and of '.join(whose)}"
    if wider is None:
        return Remedy("remove-topology", f"remove {field}", change)
    if not wider.hard:
        return Remedy("soften-topology", f"set mode: soft in {field}", change)
    return Remedy("raise-tier", f"set highestTierAllowed: {wider.tier} in {field}", change, wider.tier)


def joining(
    hypernodes: Mapping[str, HyperNode], model: Node, copies: Sequence[Node]
) -> tuple[tuple[HyperNode, dict[str, Any]], ...]:
    """Add the ``copies`` to each HyperNode that holds ``model`` but does not select them all.

    Returns each edited HyperNode with its patch.
    """
    known = [hypernodes[name] for name in sorted(hypernodes)]
    grown = [
        evolve(each, nodes=(*each.nodes, *(node.name for row, node in enumerate(copies, 1) if row not in rows)))
        for each, rows in zip(known, selected_rows(known, [model, *copies]), strict=True)
        if 0 in rows and len(rows) <= len(copies)
    ]
    return tuple((each, {"spec": {"members": _members(each)}}) for each in grown)


def _members(hypernode: HyperNode) -> list[dict[str, Any]]:
    members = [
        *(("HyperNode", "exactMatch", {"name": name}) for name in hypernode.children),
        *(("Node", "regexMatch", {"pattern": pattern}) for pattern in hypernode.patterns),
        *(("Node", "labelMatch", _selector(selector)) for selector in hypernode.selectors),
        *(("Node", "exactMatch", {"name": name}) for name in hypernode.nodes),
    ]
    return [{"type": kind, "selector": {how: match}} for kind, how, match in members]


def _selector(selector: LabelSelector) -> dict[str, Any]:
    lines = [{**asdict(line), "values": list(line.values)} for line in selector.match_expressions]
    return {"matchLabels": dict(selector.match_labels), "matchExpressions": lines}


def _policy(policy: SubGroupPolicy) -> dict[str, Any]:
    return {
        "name": policy.name,
        "subGroupSize": policy.size,
        "minSubGroups": policy.minimum,
        "matchLabelKeys": list(policy.label_keys),
        **({"labelSelector": _selector(policy.selector)} if policy.selector else {}),
        **({"networkTopology": written(policy.network_topology)} if policy.network_topology else {}),
    }
