"""What the simulated pools did, or failed to do, for a job."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.host.pools.deadlocks import deadlocks
from gangsched.why.state.cluster import Cluster
from gangsched.why.wording import counted
from gangsched_framework.objects import Pod


def pool_lines(given: Cluster, settled: Cluster, pods: Sequence[Pod]) -> Iterator[str]:
    """Detail lines for the job of these pods. ``settled`` is ``given`` after a run."""
    api = settled.engine.api_server
    if api.autoscaler is None:
        return
    current = [settled.pods[pod.key] for pod in pods if pod.key in settled.pods]
    if new := {pod.node_name for pod in current if pod.node_name} - given.view.nodes.keys():
        yield f"It waits until a pool has added and booted {counted(len(new), 'node')} for it."
    jobs = {api.jobs.name_of(pod) for pod in current if not pod.node_name}
    for deadlock in deadlocks(api.autoscaler, api) if jobs else ():
        if not jobs.isdisjoint(deadlock.jobs):
            yield f"Deadlock with a pool: {deadlock.text}."
