"""Finds single required rules of affinity and spread in a pod's spec or its manifest, and removes them."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Any, NamedTuple

from attrs import evolve

from gangsched.manifests.objects.selectors import REQUIRED, node_affinity, pod_affinity
from gangsched.manifests.reading.unchecked import dig, items_at
from gangsched_framework.pod_spec import (
    NodeSelectorTerm,
    PodAffinityTerm,
    PodSpec,
    Requirement,
    TopologySpreadConstraint,
)

NODE_AFFINITY, SPREAD = "node affinity", "topology spread"
AFFINITY, ANTI_AFFINITY = "pod affinity", "pod anti-affinity"
Path = tuple[str | int, ...]
FIELDS = {
    NODE_AFFINITY: ("affinity", "nodeAffinity", REQUIRED),
    AFFINITY: ("affinity", "podAffinity", REQUIRED),
    ANTI_AFFINITY: ("affinity", "podAntiAffinity", REQUIRED),
    SPREAD: ("topologySpreadConstraints",),
}
"""Where a pod's spec has the rules of each kind."""


class Rule(NamedTuple):
    """One required rule. A pod has only one required spread for each node ``label``, so that needs no ``entry``."""

    kind: str
    label: str
    entry: Requirement | PodAffinityTerm | None = None


def rules_of(spec: PodSpec) -> Iterator[tuple[Rule, Path]]:
    """Yield each required rule with its path in the spec."""
    for index, term in enumerate(node_terms(spec)):
        for field, lines in (("matchExpressions", term.match_expressions), ("matchFields", term.match_fields)):
            for at, line in enumerate(lines):
                yield (
                    Rule(NODE_AFFINITY, line.key, line),
                    (*FIELDS[NODE_AFFINITY], "nodeSelectorTerms", index, field, at),
                )
    for kind, affinity in ((AFFINITY, spec.pod_affinity), (ANTI_AFFINITY, spec.pod_anti_affinity)):
        for at, entry in enumerate(affinity.required):
            yield Rule(kind, entry.topology_key, entry), (*FIELDS[kind], at)
    for at, spread in enumerate(spec.topology_spread_constraints):
        if _is_required(spread):
            yield Rule(SPREAD, spread.topology_key), (*FIELDS[SPREAD], at)


def node_terms(spec: PodSpec) -> tuple[NodeSelectorTerm, ...]:
    return (spec.node_affinity.required or ()) if spec.node_affinity else ()


def _is_required(spread: TopologySpreadConstraint) -> bool:
    return spread.when_unsatisfiable != "ScheduleAnyway"


def without_rules(spec: PodSpec, rules: Collection[Rule]) -> PodSpec:
    """Return the spec without the rules.

    A term of a node affinity that loses its last rule would accept every node, so the whole requirement goes then.
    """

    def kept(kind: str, entries: tuple[Any, ...]) -> tuple[Any, ...]:
        removed = [rule.entry for rule in rules if rule.kind == kind]
        return tuple(each for each in entries if each not in removed)

    old = node_terms(spec)
    new = tuple(
        NodeSelectorTerm(kept(NODE_AFFINITY, each.match_expressions), kept(NODE_AFFINITY, each.match_fields))
        for each in old
    )
    if spec.node_affinity and new != old:
        spec = evolve(
            spec, node_affinity=evolve(spec.node_affinity, required=None if NodeSelectorTerm() in new else new)
        )
    spreads = spec.topology_spread_constraints
    return evolve(
        spec,
        pod_affinity=evolve(spec.pod_affinity, required=kept(AFFINITY, spec.pod_affinity.required)),
        pod_anti_affinity=evolve(spec.pod_anti_affinity, required=kept(ANTI_AFFINITY, spec.pod_anti_affinity.required)),
        topology_spread_constraints=tuple(
            each for each in spreads if not (_is_required(each) and Rule(SPREAD, each.topology_key) in rules)
        ),
    )


def paths_to_remove(spec: PodSpec, rules: Collection[Rule]) -> list[Path]:
    """Return what to delete from the spec's manifest, last entry first. A field that would be empty goes whole."""
    rest = without_rules(spec, rules)
    staying = {rule.kind for rule, _ in rules_of(rest)}
    if rest.topology_spread_constraints:
        staying.add(SPREAD)
    paths = (path if rule.kind in staying else FIELDS[rule.kind] for rule, path in rules_of(spec) if rule in rules)
    return list(dict.fromkeys(paths))[::-1]


def remove_from_template(raw: dict[str, Any], rules: Collection[Rule], labels: Mapping[str, str]) -> None:
    """Delete the rules from the spec of a pod template. ``labels`` give the values of its ``matchLabelKeys``."""
    spreads = items_at(raw, *FIELDS[SPREAD])
    spec = PodSpec(
        node_affinity=node_affinity(dig(raw, "affinity", "nodeAffinity") or {}),
        pod_affinity=pod_affinity(dig(raw, "affinity", "podAffinity") or {}, labels),
        pod_anti_affinity=pod_affinity(dig(raw, "affinity", "podAntiAffinity") or {}, labels),
        topology_spread_constraints=tuple(
            TopologySpreadConstraint(1, each.get("topologyKey", ""), each.get("whenUnsatisfiable", ""))
            for each in spreads
        ),
    )
    for *steps, last in paths_to_remove(spec, rules):
        holder: Any = raw
        for step in steps:
            holder = holder[step]
        del holder[last]
