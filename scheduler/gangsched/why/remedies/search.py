"""Tries the remedies that the table lists for a cause, alone and in pairs."""

from __future__ import annotations

from collections.abc import Container, Iterator
from itertools import islice

from attrs import evolve

from gangsched.why.diagnosis import diagnose
from gangsched.why.model import Remedy
from gangsched.why.remedies.proof import Prover, settled
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.table import row_of
from gangsched.why.wording import counted, listed
from gangsched_framework.objects import EntityKey

MAX_REMEDIES = 4
_EDIT_PODS = (
    *("add-toleration", "remove-selector", "remove-affinity", "remove-spread"),
    *("raise-priority", "set-priority", "set-scheduler"),
)
_ROLLING = ("Deployment", "StatefulSet", "DaemonSet", "LeaderWorkerSet")
_SECOND_ONLY = ("lower-minimum", "wait-for-jobs")
"""Their size follows from the other change, so a pair does not begin with them."""


def search_remedies(
    cluster: Cluster, finding: Finding, prover: Prover, part: EntityKey | None
) -> tuple[list[Remedy], list[str]]:
    """The first candidate that works of each kind that suits the cause. The lines say what a failed one uncovers."""
    remedies = list(islice(_search(cluster, finding, prover), MAX_REMEDIES))
    lines: list[str] = []
    if all(remedy.kind == "lower-minimum" for remedy in remedies):  # few jobs can run at a smaller size
        pair, lines = _find_pair(finding, prover, part, [remedy.kind for remedy in remedies])
        remedies = [*pair, *remedies]
    return [_with_costs(prover, remedy) for remedy in remedies], lines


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
    for first in [remedy for kind, remedy in prover.failed.items() if kind not in _SECOND_ONLY]:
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


def _with_costs(prover: Prover, remedy: Remedy) -> Remedy:
    text = remedy.text
    if _needs_new_job(prover, remedy):
        text += " (delete the job and submit it again)"
    if remedy.evicts:
        text += f"; this evicts {counted(len(remedy.evicts), 'pod')}: {listed(remedy.evicts, 4)}"
        if any(map(prover.given.view.has_disruption_budget, filter(None, map(prover.given.pods.get, remedy.evicts)))):
            text += " (covered by a PodDisruptionBudget, which preemption may break)"
    if remedy.displaces:
        text += f"; it takes the room of {listed(remedy.displaces)}"
    return evolve(remedy, text=text)


def _needs_new_job(prover: Prover, remedy: Remedy) -> bool:
    """A cluster refuses these edits of a pod or a job. Only a service replaces its pods when its template changes."""
    kinds = {step.kind for step in remedy.steps or (remedy,)}
    pods = prover.goal.job.pods
    if not pods or not prover.given.facts.is_observed(pods[0]):
        return False
    rolls = pods[0].workload is not None and pods[0].workload[0] in _ROLLING
    return "create-in-parallel" in kinds or not (rolls or kinds.isdisjoint(_EDIT_PODS))
