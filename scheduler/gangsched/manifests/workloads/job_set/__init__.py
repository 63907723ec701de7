"""JobSet: several Jobs that run as one."""

from __future__ import annotations

from gangsched.manifests.workloads.job_set.failure import on_lost_pod
from gangsched.manifests.workloads.job_set.pods import expand_job_set
from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject


class JobSet(WorkloadKind):
    api, kind = "jobset.x-k8s.io/v1alpha2", "JobSet"
    on_lost_pod = staticmethod(on_lost_pod)

    def expand(self, workload: Workload) -> list[ClusterObject]:
        return expand_job_set(workload)
