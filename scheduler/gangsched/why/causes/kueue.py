"""Jobs that Kueue holds."""

from __future__ import annotations

from attrs import evolve

from gangsched.host.names import Name, means
from gangsched.manifests.facts import text_at
from gangsched.manifests.observations import KUEUE_API
from gangsched.why.causes.creation import holding
from gangsched.why.causes.kueue_topology import without_place
from gangsched.why.evidence.kueue import Queued
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Goal, name_of_key
from gangsched.why.wording import listed


def held_by_kueue(cluster: Cluster, goal: Goal) -> Finding | None:
    finding = _suspended(cluster, goal) or _gated(cluster, goal)
    return None if finding is None else evolve(finding, row=finding.row or "kueue")


def _suspended(cluster: Cluster, goal: Goal) -> Finding | None:
    obstacle = holding(cluster, goal)
    if obstacle is None or obstacle.kind not in ("suspended", "kueue"):
        return None
    queued = Queued.of(cluster, goal.job)
    if not queued.local:
        return None
    if queued.unplaced:
        return without_place(cluster, goal, queued)
    details = queued.quota_lines()
    if obstacle.kind == "suspended":
        summary, details = queued.suspension_text(), [*queued.wait_lines(), *details]
    else:
        summary = f"{obstacle.text}: {queued.wait.text}." if queued.wait else f"{obstacle.text}."
    can_end = queued.wait is not None and not queued.wait.is_final
    return Finding("queue", summary, details, needed=goal.pending if can_end else [])


def _gated(cluster: Cluster, goal: Goal) -> Finding | None:
    gates = sorted({gate for pod in goal.pending for gate in pod.scheduling_gates if gate.startswith(KUEUE_API)})
    if not gates:
        return None
    queued, summary = Queued.of(cluster, goal.job), f"Kueue holds it with the scheduling gate {listed(gates)}"
    if queued.is_admitted:
        return Finding("gated", f"{summary}, although it has admitted the job. See the log of Kueue's controller.")
    if queued.unplaced:
        return without_place(cluster, goal, queued)
    return Finding(
        "gated", f"{summary}, and removes that when it admits the job.", [*queued.wait_lines(), *queued.quota_lines()]
    )


def owners_of_workload(given: Cluster, text: str, namespace: str | None) -> tuple[Name, list[Name]] | None:
    """The Workload that ``text`` means, and its owners: one job, or the pods of a group of plain pods."""
    found: dict[Name, list[Name]] = {}
    for key in given.facts.keys("Workload"):
        owner = name_of_key(key.removeprefix("Workload/"))
        name = Name("workload", owner.namespace, text_at(given.facts.manifest(key), "metadata", "name"))
        if name != owner and means(text, name, namespace):
            found.setdefault(name, []).append(owner)
    return next(iter(found.items()), None)
