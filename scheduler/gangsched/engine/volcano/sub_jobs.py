"""Splits a job into its subgroups, and relates their network topologies to the HyperNodes."""

from __future__ import annotations

from collections.abc import Mapping

from gangsched.engine.volcano.tasks import is_integer
from gangsched_framework.hypernodes import NetworkTopology
from gangsched_framework.volcano import JobInfo, SubJobInfo, TaskInfo, Topology
from gangsched_framework.volcano.infos import HOLDING


def split(job: JobInfo) -> None:
    """Give each task to a subgroup (getOrCreateSubJob)."""
    found: dict[str, SubJobInfo] = {}
    for task in job.tasks:
        sub_job = task.sub_job = _sub_job_of(task, found)
        sub_job.tasks.append(task)
        sub_job.counts.add(task, 1)
        sub_job.priority = max(sub_job.priority, task.priority)
    job.sub_jobs = list(found.values())


def _sub_job_of(task: TaskInfo, found: dict[str, SubJobInfo]) -> SubJobInfo:
    job, group = task.job, task.job.group
    for policy in group.sub_groups:
        if (values := policy.values_of(task.pod.labels)) is not None:
            name = policy.sub_group_name(values)
            if name not in found:
                index = int(values[0]) if values and is_integer(values[0]) else 0
                found[name] = SubJobInfo(job, name, policy.name, policy.size, policy.network_topology, index)
            return found[name]
    if "" not in found:
        found[""] = SubJobInfo(job, "", None, 1 if group.sub_groups else job.min_available, group.network_topology)
    return found[""]


def locate(job: JobInfo, topology: Topology, row_of: Mapping[str, int]) -> None:
    """Set ``tier`` and ``hypernode`` of the job and its subgroups (adjustNetworkTopologySpec).

    Volcano remembers the HyperNode that it chose. Here it is derived from the pods' nodes, as after Volcano's restart.
    """
    job.tier, job.hypernode = _tier(job.group.network_topology, topology, topology.top.tier), None
    for sub_job in job.sub_jobs:
        sub_job.tier = _tier(sub_job.topology, topology, topology.top.tier if job.tier is None else job.tier)
        rows = [row_of[t.node_name] for t in sub_job.tasks if t.status in HOLDING and t.node_name in row_of]
        sub_job.hypernode = topology.spanning(rows)
        if sub_job.hypernode is not None:
            job.hypernode = sub_job.hypernode.joined(job.hypernode)


def _tier(wanted: NetworkTopology | None, topology: Topology, widest: int) -> int | None:
    """The highest allowed tier. A soft topology allows the ``widest``, since the lowest tiers are tried first.

    An unknown tier name sets no limit.
    """
    if wanted is None:
        return None
    if not wanted.hard:
        return widest
    return topology.tier_names.get(wanted.tier_name) if wanted.tier is None else wanted.tier
