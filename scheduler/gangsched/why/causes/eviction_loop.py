"""Jobs that evict each other for ever."""

from __future__ import annotations

from gangsched.why.causes.shortage import Shortage
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.state.jobs import Goal
from gangsched.why.wording import listed


def in_eviction_loop(cluster: Cluster, goal: Goal) -> Finding | None:
    """The finding for a job in an eviction loop, or None.

    The simulation stopped right after an eviction, so the free resources do not show whether the job can run.
    """
    loop = cluster.engine.eviction_loop
    if loop is None or not goal.job.is_in(loop):
        return None
    attempt = cluster.attempt(goal)
    shortage = Shortage(cluster, goal, attempt)
    details = [f"These pods are evicted each time: {listed(pod for _, _, pod in loop.evictions)}."]
    if goal.pending and cluster.jobs.in_sessions(goal.pending[0]):
        details.append(
            "Volcano does not reserve the freed capacity for a preemptor,"
            " and the next session serves the victim's job first."
        )
    left = shortage.left or shortage.needed
    return Finding("eviction-loop", f"{loop}.", details, attempt.group, shortage.needed, left, attempt)
