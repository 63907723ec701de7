"""What a change does to each job, compared with no change."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from attrs import frozen

from gangsched.api import Engine
from gangsched.documents.columns import fitted_columns
from gangsched.host.owners import belongs_to_node
from gangsched.why.ask import groups_with_pods, waiting_jobs
from gangsched.why.model import Answer
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched.why.wording import listed

_EFFECTS = {
    "starts": "starts",
    "evicted": "evicted",
    "spared": "not evicted",
    "displaced": "no longer starts",
    "waiting": "waits",
    "deleted": "deleted",
}
"""Each kind of effect, which is also its key in JSON -> its text in the table. Effects are sorted in this order."""


@frozen
class Effect:
    """The effect on one job. ``before`` and ``after`` count its bound pods, and ``answer`` says why it still waits."""

    job: str
    kind: str
    before: int
    after: int
    pods: int
    evicted: Mapping[str, str]
    answer: Answer | None

    def document(self) -> dict[str, Any]:
        counts = {"boundBefore": self.before, "bound": self.after, "pods": self.pods}
        why = {"cause": self.answer.cause, "summary": self.answer.summary} if self.answer else {}
        return {"job": self.job, **counts, **why, **({"evictedPods": dict(self.evicted)} if self.evicted else {})}

    def row(self) -> tuple[str, ...]:
        notes = [f"by {listed(dict.fromkeys(self.evicted.values()))}"] if self.evicted else []
        if self.answer is not None:
            notes.append(self.answer.brief)
        elif self.evicted and self.after >= self.before:
            notes.append("restarts on other nodes")
        effect = "gets fewer pods" if self.kind == "displaced" and self.after else _EFFECTS[self.kind]
        return self.job, effect, f"{self.before} → {self.after}/{self.pods}", "; ".join(notes)


def compare(unchanged: Engine, changed: Engine, drained: Mapping[str, str]) -> list[Effect]:
    """Run both engines and compare each job. ``drained`` are the pods that the change itself evicted.

    A job that runs unchanged in both is left out.
    """
    old, new = Cluster(unchanged).jobs.by_name, Cluster(changed).jobs.by_name
    had_pods = groups_with_pods(unchanged) | groups_with_pods(changed)
    unchanged.run()
    changed.run()
    answers = {job.name: answer for job, answer in waiting_jobs(Cluster(changed), had_pods).items()}
    victims = {key: str(by) for key, by in changed.evicted.items() if key not in unchanged.evicted} | dict(drained)
    effects = []
    for name in sorted(old | new):
        keys = dict.fromkeys(pod.key for jobs in (old, new) if name in jobs for pod in jobs[name].pods)
        before, after = _bound(unchanged, old.get(name)), _bound(changed, new.get(name))
        evicted = {key: victims[key] for key in keys if key in victims}
        if not evicted and name not in answers and name in new and any(map(belongs_to_node, new[name].pods)):
            continue  # such pods come and go with their nodes
        if evicted:
            kind = "evicted"
        elif after > before:
            kind = "starts" if unchanged.evicted.keys().isdisjoint(keys) else "spared"
        elif name not in new or (keys and not new[name].pods) or (after < before and name not in answers):
            kind = "deleted"
        elif name in answers:
            kind = "displaced" if after < before else "waiting"
        else:
            continue
        effects.append(
            Effect(name, kind, before, after, len((new.get(name) or old[name]).pods), evicted, answers.get(name))
        )
    return sorted(effects, key=lambda effect: list(_EFFECTS).index(effect.kind))


def disagreements(unchanged: Engine) -> list[str]:
    """A caveat on the jobs that wait in the real cluster, but that the ``unchanged`` engine has started in its run."""
    cluster = Cluster(unchanged)
    pods = filter(cluster.facts.is_observed, map(cluster.pods.__getitem__, unchanged.bindings))
    jobs = sorted({cluster.jobs.of_pod(pod).name for pod in pods})
    return [f"the model starts {listed(jobs)} without any change, but the cluster has not"] if jobs else []


def _bound(engine: Engine, job: Job | None) -> int:
    pods = (engine.core.pod(pod.key) for pod in (job.pods if job else ()))
    return sum(pod is not None and bool(pod.node_name) for pod in pods)


def effects_document(effects: list[Effect]) -> dict[str, Any]:
    return {kind: [effect.document() for effect in effects if effect.kind == kind] for kind in _EFFECTS}


def effects_text(effects: list[Effect], width: int) -> str:
    starts, evicted = (sum(effect.kind == kind for effect in effects) for kind in ("starts", "evicted"))
    waiting = sum(effect.answer is not None for effect in effects)
    head = f"Jobs, compared with no change: {starts:,} started, {evicted:,} evicted, {waiting:,} waiting."
    rows = [("JOB", "EFFECT", "BOUND", "WHY"), *(effect.row() for effect in effects)]
    return f"{head}\n\n{fitted_columns(rows, width)}" if effects else head
