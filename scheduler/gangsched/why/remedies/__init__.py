"""Candidate remedies. Each function yields what ``Prover`` returns: a proved remedy, or None for a failed one."""

from __future__ import annotations

from collections.abc import Callable, Container, Iterator, Mapping
from itertools import islice

from attrs import evolve

from gangsched.why.cluster import Cluster, Finding
from gangsched.why.diagnosis import diagnose
from gangsched.why.model import Cause, Remedy
from gangsched.why.proof import Prover, settled
from gangsched.why.remedies.edit_config import change_config
from gangsched.why.remedies.edit_hypernodes import widen_topology
from gangsched.why.remedies.edit_job import (
    add_members,
    align_priority,
    create_in_parallel,
    lower_min_resources,
    lower_minimum,
    raise_priority,
    relax_node_rules,
    relax_pod_rules,
    remove_gates,
    remove_topology,
    set_scheduler,
)
from gangsched.why.remedies.edit_nodes import add_nodes, uncordon
from gangsched.why.remedies.edit_queue import (
    allow_node_group,
    allow_reclaim,
    lower_guarantee,
    open_queue,
    raise_deserved,
    raise_limit,
    raise_weight,
)
from gangsched.why.remedies.edit_quota import raise_quota
from gangsched.why.remedies.wait import delete_quota_holders, delete_stuck, wait_for
from gangsched.why.wording import counted, listed
from gangsched_framework.objects import EntityKey

MAX_REMEDIES = 4
_FOR_EVICTIONS = (change_config, raise_deserved, allow_reclaim, raise_weight, raise_priority)
_FOR_RESOURCES = (add_nodes, *_FOR_EVICTIONS, wait_for, lower_minimum)
_FOR_QUEUES = (open_queue, lower_min_resources, delete_stuck, raise_limit, raise_quota, lower_guarantee)
_BY_CAUSE: Mapping[Cause | None, tuple[Callable[[Cluster, Finding, Prover], Iterator[Remedy | None]], ...]] = {
    "quorum": (create_in_parallel, add_members, lower_minimum),
    "gated": (remove_gates,),
    "no-scheduler": (set_scheduler, change_config),
    "invalid": (align_priority,),
    "quota": (raise_quota, delete_quota_holders, wait_for, lower_minimum),
    "queue": (*_FOR_QUEUES, *_FOR_EVICTIONS, wait_for, add_nodes, lower_minimum),
    "pod-too-large": (add_nodes, lower_minimum),
    "capacity": (lower_min_resources, *_FOR_RESOURCES),
    "fragmentation": _FOR_RESOURCES,
    "eviction-loop": _FOR_RESOURCES,
    "constraint": (uncordon, relax_node_rules, relax_pod_rules, allow_node_group, *_FOR_RESOURCES),
    "topology": (add_nodes, widen_topology, remove_topology, *_FOR_RESOURCES[1:]),
}
_EDIT_PODS = (
    *("add-toleration", "remove-selector", "remove-affinity", "remove-spread"),
    *("raise-priority", "set-priority", "set-scheduler"),
)
_ROLLING = ("Deployment", "StatefulSet", "DaemonSet", "LeaderWorkerSet")
_SECOND_ONLY = ("lower-minimum", "wait-for-jobs")
"""Their size follows from the other change, so a pair does not begin with them."""


def find_remedies(cluster: Cluster, finding: Finding, prover: Prover) -> tuple[Remedy, ...]:
    """The first candidate that works of each kind that suits the cause."""
    return tuple(_with_costs(prover, each) for each in islice(_search(cluster, finding, prover), MAX_REMEDIES))


def _search(cluster: Cluster, finding: Finding, prover: Prover) -> Iterator[Remedy]:
    if not finding.needed and finding.cause in ("queue", "constraint"):  # no pod of it is tried
        return
    for candidates in _BY_CAUSE.get(finding.cause, ()):
        for remedy in candidates(cluster, finding, prover):
            if remedy:
                yield remedy
            if prover.exhausted:
                return
            if remedy:
                break


def find_pair(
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
                return (_with_costs(prover, pair),), []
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
