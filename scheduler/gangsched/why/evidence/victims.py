"""The pods that a job evicts, and the workloads that fail or restart because of an eviction."""

from __future__ import annotations

from collections.abc import Sequence

from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched.why.wording import capitalized, counted, listed
from gangsched_framework.objects import Pod


def victims_of(cluster: Cluster, jobs: Sequence[Job], pods: Sequence[Pod]) -> list[str]:
    """The pods that the model has evicted for these jobs."""
    own = {job.root for job in jobs} | {pod.entity_key for pod in pods}
    return sorted(victim for victim, by in cluster.engine.evicted.items() if by in own)


def victim_lines(given: Cluster, after_run: Cluster, jobs: Sequence[Job], pods: Sequence[Pod]) -> list[str]:
    """Lines on the pods evicted for the job, in the real cluster and in the model, and on the what follows."""
    lines = []
    if real := sorted({victim for pod in pods for victim in given.facts.victims_of(pod.uid)}):
        lines.append(f"The cluster has evicted {counted(len(real), 'pod')} for it: {listed(real)}.")
    past, victims = victims_of(given, jobs, pods), victims_of(after_run, jobs, pods)
    if past:
        lines.append(f"It evicted {counted(len(past), 'pod')}: {listed(past)}.")
    over = {key for key in past if not _loses_node(given, after_run, key)}
    if coming := [key for key in victims if key not in over]:
        lines.append(f"It evicts {counted(len(coming), 'pod')}: {listed(coming)}.")
    return [*lines, *failure_lines(given, after_run, [*filter(None, map(given.pods.get, victims)), *pods])]


def _loses_node(given: Cluster, after_run: Cluster, key: str) -> bool:
    """Whether the run takes a running pod of this name off its node. A victim's replacement has the victim's name."""
    before, after = given.pods.get(key), after_run.pods.get(key)
    if before is None or not before.node_name or before.deleting:
        return False
    return after is None or after.uid != before.uid or after.deleting


def failure_lines(given: Cluster, after_run: Cluster, pods: Sequence[Pod]) -> list[str]:
    """A line for each workload of these pods that fails or restarts after an eviction, and for each doubt about it."""
    effects, earlier = after_run.engine.api_server.eviction_effects, given.engine.api_server.eviction_effects
    latest, past = effects.restarted | effects.failed, earlier.restarted | earlier.failed
    lines = [
        f"{effect.text(is_past=effect == past.get(key))}. {effects.explanations.get(key, '')}".rstrip()
        for key in effects.keys_of(pods)
        if (effect := latest.get(key)) is not None
    ]
    return [*lines, *(f"{capitalized(line)}." for line in effects.caveat_lines(pods))]
