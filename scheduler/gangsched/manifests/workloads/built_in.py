"""The workload kinds that every engine knows."""

from gangsched.manifests.workloads.daemon_set import DaemonSet
from gangsched.manifests.workloads.deployment import Deployment
from gangsched.manifests.workloads.grove.kinds import DynamoGraphDeployment, PodCliqueSet
from gangsched.manifests.workloads.job import Job
from gangsched.manifests.workloads.job_set import JobSet
from gangsched.manifests.workloads.kubeflow import JAXJob, MPIJob, MXJob, PaddleJob, PyTorchJob, TFJob, XGBoostJob
from gangsched.manifests.workloads.leader_worker_set import LeaderWorkerSet
from gangsched.manifests.workloads.ray import RayCluster, RayJob, RayService
from gangsched.manifests.workloads.registry import WorkloadKinds
from gangsched.manifests.workloads.replica_set import ReplicaSet, ReplicationController
from gangsched.manifests.workloads.spark import SparkApplication
from gangsched.manifests.workloads.stateful_set import StatefulSet
from gangsched.manifests.workloads.train_job import TrainJob
from gangsched.manifests.workloads.volcano_job import VolcanoJob

_OF_KUBERNETES = (ReplicationController, ReplicaSet, StatefulSet, DaemonSet, Deployment, Job)
_OF_KUBEFLOW = (JAXJob, MXJob, PaddleJob, PyTorchJob, TFJob, XGBoostJob, MPIJob, TrainJob)
_OF_RAY = (RayCluster, RayJob, RayService)
_OF_OTHERS = (SparkApplication, PodCliqueSet, DynamoGraphDeployment)

BUILT_IN = WorkloadKinds(
    kind() for kind in (*_OF_KUBERNETES, VolcanoJob, JobSet, LeaderWorkerSet, *_OF_KUBEFLOW, *_OF_RAY, *_OF_OTHERS)
)

REPLICATED = tuple(each.kind for each in (Job, ReplicaSet, ReplicationController, StatefulSet))
"""The owners whose pods cluster-autoscaler evicts without an annotation. Its list is fixed, so no plugin can join."""
