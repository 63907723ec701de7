"""The jobs of Kubeflow's training-operator, and mpi-operator's MPIJob."""

from __future__ import annotations

from gangsched.manifests.workloads.kind import WorkloadKind
from gangsched.manifests.workloads.kubeflow.failure import on_lost_pod, on_lost_pod_of_mpi_job
from gangsched.manifests.workloads.kubeflow.pods import expand_kubeflow_job
from gangsched.manifests.workloads.workload import Workload
from gangsched_framework.objects import ClusterObject


class KubeflowJob(WorkloadKind):
    """What these kinds share."""

    api = "kubeflow.org/v1"
    on_lost_pod = staticmethod(on_lost_pod)

    def expand(self, workload: Workload) -> list[ClusterObject]:
        return expand_kubeflow_job(workload)


class JAXJob(KubeflowJob):
    kind = "JAXJob"


class MXJob(KubeflowJob):
    kind = "MXJob"


class PaddleJob(KubeflowJob):
    kind = "PaddleJob"


class PyTorchJob(KubeflowJob):
    kind = "PyTorchJob"


class TFJob(KubeflowJob):
    kind = "TFJob"


class XGBoostJob(KubeflowJob):
    kind = "XGBoostJob"


class MPIJob(KubeflowJob):
    api, kind, other_versions = "kubeflow.org/v2beta1", "MPIJob", ("v1",)
    on_lost_pod = staticmethod(on_lost_pod_of_mpi_job)
