"""Volcano's Job."""

from __future__ import annotations

from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.volcano_job.failure import on_lost_pod
from gangsched.manifests.workloads.volcano_job.pods import expand_volcano_job
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject


class VolcanoJob(WorkloadKind):
    api, kind = "batch.volcano.sh/v1alpha1", "Job"
    on_lost_pod = staticmethod(on_lost_pod)

    def expand(self, workload: Workload) -> list[ClusterObject]:
        return expand_volcano_job(workload)

    @property
    def name(self) -> str:
        return "VolcanoJob"
