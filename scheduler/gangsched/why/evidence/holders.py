"""Finds other jobs that hold the capacity that a job waits for, and that will not release it by themselves."""

from __future__ import annotations

from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Goal
from gangsched.why.state.nodes import requests_of
from gangsched.why.wording import listed
from gangsched_framework.resources import PODS


def stalled_holders(cluster: Cluster, goal: Goal) -> str:
    """Return a sentence that names other, partly started jobs that occupy nodes which the waiting job could use.

    Those jobs hold capacity while they wait for more of their own pods, which may be a deadlock. Return '' if there are
    no such jobs.
    """
    if not goal.pending:
        return ""
    pod, nodes, jobs = goal.pending[0], cluster.nodes, cluster.jobs
    suits = nodes.allowed(pod) & (nodes.slots(pod, empty=True) > 0)
    usable = {info.name for info, is_usable in zip(nodes.infos, suits, strict=True) if is_usable}
    requests = requests_of(pod.spec).keys() - {PODS}
    scarce = [name for name in requests if "/" in name] or requests
    stalled = [
        name
        for name, job in sorted(jobs.by_name.items())
        if name != goal.job.name and len(job.pods) > 1 and jobs.is_stalled(job)
        if any(each.node_name in usable and any(map(each.usage.requested.get, scarce)) for each in job.pods)
    ]
    if not stalled:
        return ""
    return (
        "Jobs that themselves wait for more pods hold capacity on its nodes, which may be a deadlock:"
        f" {listed(stalled)}."
    )
