"""One job, written as each built-in kind of workload and as bare pods."""

from attrs import evolve, frozen

from gangsched import make_composite_pod_group, make_pod_group, make_pods
from gangsched.manifests.workloads.built_in import BUILT_IN
from gangsched.manifests.workloads.kubeflow.pods import JOBS
from gangsched_framework.objects import QUEUE_NAME
from tests.grove_manifests import clique, clique_set, graph
from tests.scheduler.why.manifests import GPU, VOLCANO, obj, template, with_meta

PRIORITIES = {"low": 1, "middle": 2, "high": 3, "highest": 4}
WORKLOADS = {kind.name: kind for kind in BUILT_IN if kind.is_expanded}  # a DaemonSet is no job
KINDS = [*WORKLOADS, "gang", "tree", "PodGroup with pods", "PodGroup with a Job"]


@frozen
class AnyJob:
    """``size`` pods with ``gpus`` GPUs each. The name of each pod contains ``name``."""

    kind: str
    scheduler: str
    name: str = "subject"
    size: int = 3
    gpus: int = 2
    queue: str = "first"
    priority: str = "middle"

    def objects(self):
        """Return the job's objects. Those that make its pods come last."""
        if self.kind in ("gang", "tree"):
            return self._built()
        if self.kind not in WORKLOADS:
            return self._in_handwritten_group()
        kind = WORKLOADS[self.kind]
        workload = obj(kind.api, kind.kind, self.name, spec=self._spec())
        if self.kind != "MPIJob":  # there, the annotation would choose Volcano as the scheduler
            workload = with_meta(workload, annotations={QUEUE_NAME: self.queue})
        return [self._runtime(), workload] if self.kind == "TrainJob" else [workload]

    def _template(self, annotations=None):
        is_service = self.kind in WORKLOADS and WORKLOADS[self.kind].is_service
        return template(
            self.gpus,
            meta={"labels": {"app": self.name}, "annotations": annotations or {}},
            schedulerName=self.scheduler,
            priorityClassName=self.priority,
            restartPolicy="Always" if is_service else "Never",
        )

    def _spec(self):
        size, each = self.size, self._template()
        job = {"parallelism": size, "completions": size, "backoffLimit": 0, "template": each}
        workers = {"groupName": "w", "replicas": size - 1, "template": each}
        ray = {"headGroupSpec": {"template": each}, "workerGroupSpecs": [workers]}
        match self.kind:
            case "ReplicationController":
                return {"replicas": size, "selector": {"app": self.name}, "template": each}
            case "ReplicaSet" | "StatefulSet" | "Deployment":
                return {"replicas": size, "selector": {"matchLabels": {"app": self.name}}, "template": each}
            case "Job":
                return job
            case "JobSet":
                return {"replicatedJobs": [{"name": "w", "template": {"spec": job}}]}
            case "VolcanoJob":
                tasks = [{"name": "w", "replicas": size, "template": each}]
                return {"tasks": tasks, "schedulerName": self.scheduler, "queue": self.queue}
            case "LeaderWorkerSet":
                return {"leaderWorkerTemplate": {"size": size, "workerTemplate": each}}
            case "TrainJob":
                return {"runtimeRef": {"name": self._runtime()["metadata"]["name"]}, "trainer": {"numNodes": size}}
            case "RayCluster":
                return ray
            case "RayService":
                return {"rayClusterConfig": ray}
            case "RayJob":
                return {"rayClusterSpec": ray, "submissionMode": "HTTPMode", "shutdownAfterJobFinishes": True}
            case "SparkApplication":
                role = {
                    "gpu": {"name": GPU, "quantity": self.gpus},
                    "schedulerName": self.scheduler,
                    "priorityClassName": self.priority,
                }
                return {"image": "app", "driver": role, "executor": role | {"instances": size - 1}}
            case "PodCliqueSet":
                only = clique("w", size, self.gpus)
                return clique_set(only, scheduler=self.scheduler, priorityClassName=self.priority)["spec"]
            case "DynamoGraphDeployment":
                return graph({"name": "w", "replicas": size, "podTemplate": each})["spec"]
        assert self.kind in JOBS, f"add a case that writes a job as a {self.kind}"
        role = {"replicas": size, "restartPolicy": "Never", "template": self._template({QUEUE_NAME: self.queue})}
        roles = {"Worker": role}
        if self.kind == "MPIJob":
            roles = {"Launcher": role | {"replicas": 1}, "Worker": role | {"replicas": size - 1}}
        return {JOBS[self.kind][0]: roles}

    def _runtime(self):
        step = {"labels": {"trainer.kubeflow.org/trainjob-ancestor-step": "trainer"}}
        job = {"name": "node", "template": {"metadata": step, "spec": {"template": self._template()}}}
        spec = {"mlPolicy": {"numNodes": 1}, "template": {"spec": {"replicatedJobs": [job]}}}
        return obj(WORKLOADS["TrainJob"].api, "ClusterTrainingRuntime", f"{self.priority}-{self.gpus}", spec=spec)

    def _in_handwritten_group(self):
        spec = {"minMember": self.size, "minResources": {GPU: self.size * self.gpus}, "queue": self.queue}
        group = obj(VOLCANO, "PodGroup", self.name, spec=spec)
        each = self._template({"scheduling.k8s.io/group-name": self.name})
        if self.kind == "PodGroup with a Job":
            job = {"parallelism": self.size, "backoffLimit": 0, "template": each}
            return [group, obj("batch/v1", "Job", self.name, spec=job)]
        names = (f"{self.name}-{index}" for index in range(self.size))
        return [group, *(obj("v1", "Pod", name, each["metadata"], spec=each["spec"]) for name in names)]

    def _built(self):
        priority = PRIORITIES[self.priority]
        if self.kind == "gang":
            sizes = {self.name: self.size}
            groups = [make_pod_group(self.name).min_count(self.size)]
        else:
            sizes = {f"{self.name}-head": 1, f"{self.name}-rest": self.size - 1}
            groups = [make_composite_pod_group(self.name).min_group_count(2)]
            groups += [make_pod_group(leaf).min_count(size).parent(self.name) for leaf, size in sizes.items()]
        objects = [evolve(group.priority(priority).obj(), annotations={QUEUE_NAME: self.queue}) for group in groups]
        for leaf, size in sizes.items():
            pods = make_pods(size, leaf).in_group(leaf).requests(gpu=self.gpus)
            objects += pods.priority(priority).scheduler(self.scheduler).obj()
        return objects
