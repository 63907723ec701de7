"""What the simulated pools did, or failed to do, for a job."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from gangsched.why.state.cluster import Cluster
from gangsched.why.wording import counted
from gangsched_framework.objects import Pod


def pool_lines(given: Cluster, settled: Cluster, pods: Sequence[Pod]) -> Iterator[str]:
    """Detail lines for the job of these pods. ``settled`` is ``given`` after a run."""
    if (pools := settled.pools) is None:
        return
    current = [settled.pods[pod.key] for pod in pods if pod.key in settled.pods]
    if new := {pod.node_name for pod in current if pod.node_name} - given.view.nodes.keys():
        yield f"It waits until a pool has added and booted {counted(len(new), 'node')} for it."
    if not (waiting := [pod for pod in current if not pod.node_name]):
        return
    if (deadlock := pools.deadlock_of(waiting[0])) is not None:
        yield f"Deadlock with a pool: {deadlock.text}."
    elif pools.pool_for(waiting[0]) is None:
        return
    elif any(map(pools.sees, waiting)):
        yield "The pools that have nodes for it are at their maximum."
    else:
        yield "No pool adds a node for it: the autoscaler sees only Unschedulable pods of priority -10 or above."
