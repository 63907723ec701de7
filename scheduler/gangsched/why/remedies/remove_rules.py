"""Remedies that remove the rules of affinity or spread that block a job, and keep its other rules."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache, partial
from typing import Any

from attrs import evolve

from gangsched.why.causes.shortage import pod_term_text
from gangsched.why.documents import REMOVE_RULES
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.placement_rules import (
    AFFINITY,
    ANTI_AFFINITY,
    FIELDS,
    NODE_AFFINITY,
    SPREAD,
    Rule,
    node_terms,
    paths_to_remove,
    rules_of,
    without_rules,
)
from gangsched.why.remedies.proof import Prover
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.nodes import terms_text
from gangsched.why.state.reasons import RULES
from gangsched.why.wording import listed
from gangsched_framework.matching.selectors import compile_node_terms, matches_any
from gangsched_framework.objects import Pod
from gangsched_framework.pod_spec import NodeSelectorTerm, PodAffinityTerm

PLATFORM = ("kubernetes.io/os", "kubernetes.io/arch")
"""A rule on these labels must stay, since an image runs only on its own platform."""
_MOST_TRIALS = 8


def relax_node_affinity(cluster: Cluster, prover: Prover) -> Iterator[Remedy | None]:
    """Remove the fewest lines of a node affinity that let the pods onto more nodes, and then more lines."""
    terms = dict.fromkeys(term for pod in _pending(prover) for term in node_terms(pod.spec))
    nodes_by_lines: Counter[NodeSelectorTerm] = Counter(each for term in terms for each in _broken_lines(cluster, term))
    choices = sorted((each for each, _ in nodes_by_lines.most_common()), key=lambda each: len(_rules_in([each])))
    candidates = [[each] for each in choices[:_MOST_TRIALS]] + [choices] * (len(choices) > 1)
    for broken in candidates:
        text = f"remove the node affinity ({terms_text(broken)})"
        yield prover.proved(Remedy("remove-affinity", text, _removal(prover, _rules_in(broken))))


def _broken_lines(cluster: Cluster, term: NodeSelectorTerm) -> Iterator[NodeSelectorTerm]:
    """For each node of the right platform that the term refuses, yield the lines that refuse it."""
    of_labels = [(line, compile_node_terms((NodeSelectorTerm((line,)),))) for line in term.match_expressions]
    of_fields = [(line, compile_node_terms((NodeSelectorTerm((), (line,)),))) for line in term.match_fields]
    for node in cluster.view.nodes.values():
        labels, fields = (
            tuple(line for line, test in each if not matches_any(test, node)) for each in (of_labels, of_fields)
        )
        if (labels or fields) and not any(line.key.endswith(PLATFORM) for line in labels):
            yield NodeSelectorTerm(labels, fields)


def _rules_in(terms: Sequence[NodeSelectorTerm]) -> list[Rule]:
    return [
        Rule(NODE_AFFINITY, line.key, line) for term in terms for line in term.match_expressions + term.match_fields
    ]


def relax_pod_rules(_cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    specs = dict.fromkeys(pod.spec for pod in _pending(prover))
    every = dict.fromkeys(rule for spec in specs for rule, _ in rules_of(spec) if rule.kind != NODE_AFFINITY)
    for kind in (ANTI_AFFINITY, AFFINITY, SPREAD):
        own = [rule for rule in every if rule.kind == kind]
        if own and kind in map(RULES.get, finding.attempt.reasons):
            blocking = _blocking(prover, own, [rule for rule in every if rule.kind != kind])
            which = "" if blocking == own else f" on {listed(_name_among(own, rule) for rule in blocking)}"
            name = "remove-spread" if kind == SPREAD else "remove-affinity"
            yield prover.proved(Remedy(name, f"remove the required {kind}{which}", _removal(prover, blocking)))


def _name_among(rules: list[Rule], rule: Rule) -> str:
    """Return the rule's node label, with its selector if another of the rules has the same label."""
    is_shared = any(each != rule and each.label == rule.label for each in rules)
    return pod_term_text(rule.entry) if is_shared and isinstance(rule.entry, PodAffinityTerm) else rule.label


def _blocking(prover: Prover, rules: list[Rule], others: list[Rule]) -> list[Rule]:
    """Return those of the rules that the job cannot keep, even without the ``others`` if these block it too."""

    def starts_without(removed: list[Rule]) -> bool:
        return prover.goal.is_met(prover.outcome(_removal(prover, removed)).api_server.jobs)

    if len(rules) == 1:
        return rules
    also = others if others and not starts_without(rules) else []
    for rule in rules[:_MOST_TRIALS]:
        if (fewer := [each for each in rules if each != rule]) and starts_without(fewer + also):
            rules = fewer
    return rules


def _pending(prover: Prover) -> list[Pod]:
    return [prover.given.pods[pod.key] for pod in prover.goal.pending]


def _removal(prover: Prover, rules: list[Rule]) -> Change:
    """Return the change that removes the rules from the pending pods. It is a merge patch if a whole field goes."""
    # The cache keeps equal specs shared between pods, which the accelerators rely on.
    edit, paths = cache(partial(without_rules, rules=rules)), cache(partial(paths_to_remove, rules=rules))
    kind, specs = rules[0].kind, dict.fromkeys(pod.spec for pod in prover.goal.job.pods)
    with_field = (
        spec
        for spec in specs
        if any(rule.kind == kind for rule, _ in rules_of(spec)) or (kind == SPREAD and spec.topology_spread_constraints)
    )
    is_whole = all(paths(spec) == [FIELDS[kind]] for spec in with_field)
    without_field: Any = None
    for step in reversed(FIELDS[kind]):
        without_field = {step: without_field}
    patches = []
    for pod in (each for each in _pending(prover) if paths(each.spec)):
        written = without_field if is_whole else {REMOVE_RULES: (rules, pod.labels, paths(pod.spec))}
        patches.append((evolve(pod, spec=edit(pod.spec)), {"spec": written}))
    return Change(patch=tuple(patches))
