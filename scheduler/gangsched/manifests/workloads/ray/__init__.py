"""KubeRay's kinds."""

from __future__ import annotations

from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.ray.failure import on_lost_pod_of_cluster, on_lost_pod_of_job
from gangsched.manifests.workloads.ray.pods import expand_ray
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject


class RayCluster(WorkloadKind):
    api, kind = "ray.io/v1", "RayCluster"
    other_versions = ("v1alpha1",)
    on_lost_pod = staticmethod(on_lost_pod_of_cluster)

    def expand(self, workload: Workload) -> list[ClusterObject]:
        return expand_ray(workload)


class RayJob(RayCluster):
    kind = "RayJob"
    on_lost_pod = staticmethod(on_lost_pod_of_job)


class RayService(RayCluster):
    kind = "RayService"
