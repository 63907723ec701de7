"""Tries the remedies that the table lists for a cause, alone and in pairs."""

from __future__ import annotations

from collections.abc import Container, Iterator
from itertools import islice

from attrs import evolve

from gangsched.why.diagnosis import diagnose
from gangsched.why.model import Remedy
from gangsched.why.remedies.commands import commands_of, disruption, needs_administrator
from gangsched.why.remedies.proof import Prover, settled
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.table import row_of
from gangsched.why.wording import counted, listed
from gangsched_framework.objects import EntityKey

MAX_REMEDIES = 4
_LAST_RESORTS = ("lower-minimum", "wait-for-jobs")
"""In a pair, their size follows from the other change, so no pair begins with them."""


def search_remedies(
    cluster: Cluster, finding: Finding, prover: Prover, part: EntityKey | None
) -> tuple[list[Remedy], list[str]]:
    """The first candidate that works of each kind that suits the cause. The lines say what a failed one uncovers."""
    remedies = list(islice(_search(cluster, finding, prover), MAX_REMEDIES))
    lines: list[str] = []
    if all(remedy.kind == "lower-minimum" for remedy in remedies):  # few jobs can run at a smaller size
        pair, lines = _find_pair(finding, prover, part, [remedy.kind for remedy in remedies])
        remedies = [*pair, *remedies]
    remedies = [_for_user(prover, remedy) for remedy in remedies]
    return sorted(remedies, key=_rank), lines


def _rank(remedy: Remedy) -> tuple[bool, bool]:
    """The owner's edits come before an administrator's. Last are those that do not start this job now, as it is."""
    is_last_resort = remedy.kind in _LAST_RESORTS
    return is_last_resort, remedy.who != "owner"


def _search(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy]:
    if not finding.needed and not finding.row and finding.cause in ("queue", "constraint"):  # no pod of it is tried
        return
    for candidates in row_of(finding).remedies:
        for remedy in candidates(cluster, finding, prover):
            if remedy:
                yield remedy
            if prover.exhausted:
                return
            if remedy:
                break


def _find_pair(
    finding: Finding, prover: Prover, part: EntityKey | None, known: Container[str]
) -> tuple[tuple[Remedy, ...], list[str]]:
    """A job may wait for two reasons. Make a change that failed alone, ask again, and prove both changes together.

    Returns one pair, or none and a sentence on the cause that shows after the first change. The ``known`` kinds
    work alone, so they end no pair.
    """
    next_causes = []
    for first in [remedy for kind, remedy in prover.failed.items() if kind not in _LAST_RESORTS]:
        changed = prover.engine.fork()
        first.apply(changed)
        cluster = Cluster(settled(changed))
        job = cluster.jobs.by_name.get(prover.goal.job.name)
        if job is None or not (goal := cluster.jobs.goal(job, part)).pending:
            continue
        then, inner = diagnose(cluster, goal), Prover(Cluster(changed), cluster.engine, goal)
        inner.trials = prover.trials + 1
        second = next((each for each in _search(cluster, then, inner) if each.kind not in known), None)
        prover.trials = inner.trials
        if second is not None:
            both = Remedy("pair", f"{first.text}, and {second.text}", first.change.then(second.change))
            if pair := prover.proved(evolve(both, steps=(first, second))):
                return (pair,), []
        if then.cause not in (None, finding.cause):
            next_causes.append(f"If you {first.text}, the next cause is {then.cause}: {then.summary}")
        if prover.exhausted:
            break
    return (), next_causes[:1]


def _for_user(prover: Prover, remedy: Remedy) -> Remedy:
    """With its costs, its commands, and who can run them."""
    text = remedy.text
    in_cluster = any(map(prover.given.facts.is_observed, prover.goal.job.pods[:1]))
    if in_cluster and (deletion := disruption(prover.given, remedy.change)):
        text += f" ({deletion})"
    if remedy.evicts:
        text += f"; this evicts {counted(len(remedy.evicts), 'pod')}: {listed(remedy.evicts, 4)}"
        if any(map(prover.given.view.has_disruption_budget, filter(None, map(prover.given.pods.get, remedy.evicts)))):
            text += " (covered by a PodDisruptionBudget, which preemption may break)"
    if remedy.fails:
        text += f"; {listed(remedy.fails)} then fails for good, as it has no retry left"
    if remedy.displaces:
        text += f"; it takes the room of {listed(remedy.displaces)}"
    remedy = evolve(remedy, text=text, commands=commands_of(prover.given, remedy))
    return evolve(remedy, who="administrator") if needs_administrator(remedy) else remedy
