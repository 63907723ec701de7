"""Remedies for a job that waits for Kueue."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from gangsched.why.evidence.kueue import Queued
from gangsched.why.forecast import never_ends
from gangsched.why.model import Change, Remedy
from gangsched.why.remedies.proof import Prover
from gangsched.why.state.cluster import Cluster, Finding
from gangsched.why.wording import listed
from gangsched_framework.objects import Pod

if TYPE_CHECKING:
    from gangsched.host.kueue.workload import Workload


def wait_for_quota(cluster: Cluster, _finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    """Jobs that hold the quota end. One that runs for ever, or cannot start, has to be deleted."""
    wait = Queued.of(cluster, prover.goal.job).wait
    holders = [each for each in wait.holders if _pods(cluster, [each])] if wait else []

    def remedy(count: int) -> Remedy:
        pods, names = _pods(cluster, holders[:count]), listed(each.name for each in holders[:count])
        if all(pod.node_name and not never_ends(cluster, pod) for pod in pods):
            return Remedy("wait-for-jobs", f"wait for {names} to end", Change(delete=pods))
        return Remedy("delete-jobs", f"delete {names} to free the quota", Change(delete=pods))

    yield prover.smallest(remedy, 1, len(holders))


def delete_jobs_ahead(cluster: Cluster, _finding: Finding, prover: Prover) -> Iterator[Remedy | None]:
    wait = Queued.of(cluster, prover.goal.job).wait
    ahead = wait.ahead if wait else ()

    def remedy(count: int) -> Remedy:
        text = f"delete {listed(each.name for each in ahead[:count])} (ahead of it in a StrictFIFO queue)"
        return Remedy("delete-jobs", text, Change(delete=_pods(cluster, ahead[:count])))

    yield prover.smallest(remedy, 1, len(ahead))


def _pods(cluster: Cluster, workloads: Sequence[Workload]) -> tuple[Pod, ...]:
    return tuple(cluster.pods[key] for workload in workloads for key in workload.pod_keys() if key in cluster.pods)
