"""Finds a gang whose last pods wait because kube-scheduler does not count the pods that have succeeded."""

from __future__ import annotations

from gangsched.manifests.dumps.facts import has_server_uid
from gangsched.manifests.objects.groups import VOLCANO_API
from gangsched.manifests.reading.unchecked import dig
from gangsched.manifests.workloads.keys import workload_key
from gangsched.why.state.cluster import Cluster
from gangsched_framework.objects import Group, Pod


def lacks_only_succeeded(cluster: Cluster, group: Group) -> bool:
    """Whether a PodGroup has too few pods for its minimum, and would have enough with those that have succeeded."""
    members = cluster.jobs.members.get(group.key)
    if not members or group.api_group == VOLCANO_API or cluster.jobs.in_sessions(members[0]):  # Volcano counts them
        return False
    missing = cluster.jobs.missing(group.key, lambda _: True)
    succeeded = _succeeded(cluster, group, workload_key(members[0]))
    return 0 < missing <= succeeded and not _has_work_for_a_whole_gang(cluster, group, members[0])


def _has_work_for_a_whole_gang(cluster: Cluster, group: Group, member: Pod) -> bool:
    """Whether a dumped pod's Job has enough completions left, so that its controller has yet to create the pods.

    Only the status has the whole count. A simulated Job needs no such check, because it creates its pods at once.
    """
    job = cluster.manifest(workload_key(member)) if has_server_uid(member) else None
    completions, succeeded = dig(job, "spec", "completions"), dig(job, "status", "succeeded")
    return isinstance(completions, int) and isinstance(succeeded, int) and completions - succeeded >= group.required


def _succeeded(cluster: Cluster, group: Group, workload: str) -> int:
    """Return a lower bound for the group's succeeded pods. The sources may know the same pod, so they do not add up."""
    record = cluster.engine.api_server.job_records.member(group.key)
    dumped_phases = cluster.ended_members.get((group.namespace, group.name), {}).values()
    in_status = dig(cluster.manifest(workload), "status", "succeeded")  # a dump may lack the pods themselves
    return max(
        0 if record is None else len(record.succeeded),
        sum(phase == "Succeeded" for phase in dumped_phases),
        in_status if isinstance(in_status, int) else 0,
        cluster.facts.succeeded_members(group.namespace, group.name),
    )
