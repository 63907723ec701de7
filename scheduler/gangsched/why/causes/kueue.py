"""Jobs that Kueue holds."""

from __future__ import annotations

from attrs import evolve

from gangsched.host.names import Name, means
from gangsched.manifests.facts import text_at
from gangsched.manifests.marks import NO_KUEUE_QUEUES
from gangsched.manifests.observations import KUEUE_API
from gangsched.manifests.server import runs_elsewhere
from gangsched.why.causes.creation import holding
from gangsched.why.causes.kueue_topology import summary_of, without_place
from gangsched.why.evidence.kueue import Queued, is_held
from gangsched.why.model import Answer
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Goal, Job, name_of_key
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


def with_place(given: Cluster, job: Job, answer: Answer) -> Answer:
    """The answer with the job's place in its ClusterQueue, if Kueue holds it."""
    if answer.cause not in ("queue", "gated", "topology"):
        return answer
    queued = Queued.of(given, job)
    return evolve(answer, forecast=queued.place(answer.forecast)) if queued.local else answer


def lines_of_running(cluster: Cluster, job: Job) -> list[str]:
    """Detail lines on the Kueue quota of a job that the model has started."""
    return Queued.of(cluster, job).quota_lines()


def without_pods(given: Cluster, key: str, waiting: Answer, *, alone: bool) -> Answer | None:
    """The answer for a workload without pods that Kueue holds or runs in another cluster; otherwise None.

    With ``alone``, also find its position in the queue. That is too slow for a list of jobs.
    """
    queued = Queued(given, [key])
    if is_held(queued.workload):
        if queued.unplaced:
            waiting = evolve(waiting, cause="topology", summary=summary_of(queued))
        else:
            reasons = (*filter(None, [queued.obstacle()]), *queued.wait_lines())
            waiting = evolve(waiting, cause="queue", summary=queued.suspension_text(), details=reasons)
        return evolve(
            waiting,
            details=(*waiting.details, *queued.quota_lines()),
            observed=True,
            reported=tuple(queued.conditions()),
            not_modelled=tuple(queued.not_modelled() if queued.simulated else [NO_KUEUE_QUEUES]),
            forecast=queued.place() if alone else None,
        )
    manifest = given.manifest(key) or {}
    if runs_elsewhere(manifest) and not given.kinds.is_suspended(manifest):
        summary = "MultiKueue runs it in another cluster (managedBy), so ask there."
        return evolve(waiting, state="unknown", cause="unknown", summary=summary, reported=tuple(queued.conditions()))
    return None


def owners_of_workload(given: Cluster, text: str, namespace: str | None) -> tuple[Name, list[Name]] | None:
    """The Workload that ``text`` means, and its owners: one job, or the pods of a group of plain pods."""
    found: dict[Name, list[Name]] = {}
    for key in given.facts.keys("Workload"):
        owner = name_of_key(key.removeprefix("Workload/"))
        name = Name("workload", owner.namespace, text_at(given.facts.manifest(key), "metadata", "name"))
        if name != owner and means(text, name, namespace):
            found.setdefault(name, []).append(owner)
    return next(iter(found.items()), None)
