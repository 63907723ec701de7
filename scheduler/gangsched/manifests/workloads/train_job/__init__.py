"""Kubeflow Trainer's TrainJob."""

from __future__ import annotations

from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.train_job.failure import on_lost_pod
from gangsched.manifests.workloads.train_job.pods import expand_train_job
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject


class TrainJob(WorkloadKind):
    api, kind = "trainer.kubeflow.org/v1alpha1", "TrainJob"
    on_lost_pod = staticmethod(on_lost_pod)

    def expand(self, workload: Workload) -> list[ClusterObject]:
        return expand_train_job(workload)
