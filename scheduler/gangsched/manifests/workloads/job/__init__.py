"""The Job of Kubernetes."""

from __future__ import annotations

from gangsched.manifests.workloads.job.failure import on_lost_pod
from gangsched.manifests.workloads.job.pods import expand_job
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject


class Job(WorkloadKind):
    api, kind = "batch/v1", "Job"
    on_lost_pod = staticmethod(on_lost_pod)

    def expand(self, workload: Workload) -> list[ClusterObject]:
        return expand_job(workload)
