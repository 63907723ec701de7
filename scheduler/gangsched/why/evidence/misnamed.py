"""Finds the children and pods that may be meant for a group, but name a similar group that does not exist."""

from __future__ import annotations

from collections.abc import Iterator

from gangsched.documents.errors import is_near_miss
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.jobs import Job
from gangsched.why.wording import listed
from gangsched_framework.objects import POD_GROUP, EntityKey


def misnamed_members(cluster: Cluster, key: EntityKey) -> str:
    """Return a sentence on the groups or pods that miss this group by a typing slip or by their namespace, or ''."""
    clauses = []
    for missing, members in cluster.jobs.orphans.items():
        if _is_slip_for(missing, key):
            clauses.append(f"{listed(members)} {'names' if len(members) == 1 else 'name'} the missing {missing}")
    return f"Correct the name or the namespace if {key.name} was meant: {listed(clauses)}." if clauses else ""


def count_misnamed(cluster: Cluster, key: EntityKey) -> int:
    """Count the pods that ``misnamed_members`` names, and that are very likely meant for this PodGroup.

    A pod that is named after its missing group, as job-2-0 is, rather belongs to a job of its own than to job-1.
    """
    count = 0
    for missing in cluster.jobs.orphans:
        if _is_slip_for(missing, key):
            pods = cluster.jobs.members.get(missing, ())
            count += sum(missing.name == key.name or not pod.name.startswith(f"{missing.name}-") for pod in pods)
    return count


def misnamed_children(cluster: Cluster, job: Job) -> Iterator[str]:
    """Yield the sentence of ``misnamed_members`` for each composite group of the job that has one."""
    composites = (group.key for group in job.groups if group.kind != POD_GROUP)
    return filter(None, (misnamed_members(cluster, key) for key in composites))


def _is_slip_for(missing: EntityKey, meant: EntityKey) -> bool:
    if missing.kind != meant.kind:
        return False
    return (
        is_near_miss(missing.name, meant.name) if missing.namespace == meant.namespace else missing.name == meant.name
    )
