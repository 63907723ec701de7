"""The Spark operator's SparkApplication."""

from __future__ import annotations

from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.spark.failure import on_lost_pod
from gangsched.manifests.workloads.spark.pods import expand_spark
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject


class SparkApplication(WorkloadKind):
    api, kind = "sparkoperator.k8s.io/v1beta2", "SparkApplication"
    on_lost_pod = staticmethod(on_lost_pod)

    def expand(self, workload: Workload) -> list[ClusterObject]:
        return expand_spark(workload)
