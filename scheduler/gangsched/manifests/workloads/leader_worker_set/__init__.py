"""LeaderWorkerSet: a service whose replicas are groups of pods."""

from __future__ import annotations

from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.leader_worker_set.failure import on_lost_pod
from gangsched.manifests.workloads.leader_worker_set.pods import expand_leader_worker_set
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject


class LeaderWorkerSet(WorkloadKind):
    api, kind = "leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet"
    on_lost_pod = staticmethod(on_lost_pod)

    def expand(self, workload: Workload) -> list[ClusterObject]:
        return expand_leader_worker_set(workload)
