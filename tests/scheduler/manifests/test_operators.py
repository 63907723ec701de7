"""The jobs of operators, and the marks that make gangs."""

import pytest

from gangsched import Engine
from gangsched.manifests import Decoder, InputError
from gangsched_framework.objects import QUEUE_NAME, Pod, PodGroup
from gangsched_framework.pod_requests import amounts_of_pod
from gangsched_framework.testing import make_node
from tests.scheduler.manifests.test_workloads import (
    DRIVER,
    WORKER,
    deployment,
    job,
    job_set,
    leader_worker_set,
    manifest,
    template,
    volcano,
)

CPU = 10**9
TRAINER = "trainer.kubeflow.org/v1alpha1"
MIN_MEMBER = "scheduling.volcano.sh/group-min-member"
VOLCANO = {"schedulerName": "volcano"}


def expand(*manifests, gangs="auto"):
    decoder = Decoder()
    decoder.context.operator_gangs = gangs
    objects = [obj for each in manifests for obj in decoder.decode(each)]
    return *([obj for obj in objects if isinstance(obj, kind)] for kind in (Pod, PodGroup)), decoder.warnings


def marked(workload, **metadata):
    return {**workload, "metadata": {**workload["metadata"], **metadata}}


def role(replicas=None, **spec):
    return {"replicas": replicas, "template": template(**spec)}


def pytorch(master=None, **spec):
    roles = {"Master": role(**master or {}), "Worker": role(2)}
    return manifest("PyTorchJob", "kubeflow.org/v1", "train", pytorchReplicaSpecs=roles, **spec)


def ray_cluster(workers=None, **spec):
    group = {"groupName": "w", "minReplicas": 1, "maxReplicas": 3, "numOfHosts": 2, **role(2), **(workers or {})}
    return {"headGroupSpec": {"template": template(**VOLCANO)}, "workerGroupSpecs": [group], **spec}


def ray(kind="RayCluster", **spec):
    return manifest(kind, "ray.io/v1", "r", **spec)


BY_ROLE = [
    {"targetReplicatedJobs": ["w"], "job": {}},
    {"targetReplicatedJobs": ["d"], "schedulingPolicy": {"basic": {}}},
]
SIZES = {
    "no sign of a gang": (pytorch(), 3, []),
    "a gang scheduler": (pytorch(VOLCANO), 3, [3]),
    "a policy": (pytorch(runPolicy={"schedulingPolicy": {"minAvailable": 2}}), 3, [2]),
    "suspended": (pytorch(runPolicy={"suspend": True}), 0, []),
    "MPI has no workers by default": (
        manifest(
            "MPIJob", "kubeflow.org/v2beta1", "m", mpiReplicaSpecs={"Launcher": role(**VOLCANO), "Worker": role()}
        ),
        1,
        [1],
    ),
    "Ray": (ray(**ray_cluster()), 5, [5]),
    "Ray above maxReplicas": (ray(**ray_cluster({"replicas": 9})), 7, [7]),
    "Ray with a suspended group": (ray(**ray_cluster({"suspend": True})), 1, [1]),
    "Ray with autoscaling": (ray(**ray_cluster(enableInTreeAutoscaling=True)), 5, [3]),
    "RayJob with a submitter": (ray("RayJob", rayClusterSpec=ray_cluster()), 6, [5]),
    "RayJob over HTTP": (ray("RayJob", rayClusterSpec=ray_cluster(), submissionMode="HTTPMode"), 5, [5]),
    "RayService": (ray("RayService", rayClusterConfig=ray_cluster()), 5, [5]),
    "LeaderWorkerSet": (leader_worker_set(size=3, workerTemplate=template(**VOLCANO)), 6, [3, 3]),
    "JobSet": (job_set(WORKER, DRIVER, scheduling={}), 5, [5]),
    "JobSet by role": (job_set(WORKER, DRIVER, scheduling={"replicatedJobs": BY_ROLE}), 5, [2, 2, None]),
    "Indexed Job": (job(completionMode="Indexed"), 1, []),
    "Job with few completions": (
        job(parallelism=4, completions=2, scheduling={"schedulingPolicy": {"gang": {}}}),
        2,
        [4],
    ),
    "group-min-member": (
        marked(deployment(replicas=3, template=template({"app": "web"}, **VOLCANO)), annotations={MIN_MEMBER: "2"}),
        3,
        [2],
    ),
}


@pytest.mark.parametrize("workload, count, minimums", SIZES.values(), ids=SIZES)
def test_the_pods_and_gangs_of_a_workload(workload, count, minimums):
    pods, groups, _ = expand(workload)
    assert (len({pod.name for pod in pods}), [group.minimum for group in groups]) == (count, minimums)
    assert {pod.group_name for pod in pods} <= ({group.name for group in groups} or {""})
    assert all(obj.workload == (workload["kind"], workload["metadata"]["name"]) for obj in (*pods, *groups))


def test_the_assumption_is_stated_and_can_be_overridden():
    assert "assumed that its operator creates a gang" in expand(pytorch(VOLCANO))[2][0]
    assert "assumed no gang" in expand(pytorch())[2][0]
    assert expand(pytorch(VOLCANO), gangs="never")[1:] == ([], [])
    assert expand(pytorch(), gangs="always")[1][0].minimum == 3


def test_a_queue_sends_the_job_to_volcano():
    pods, (group,), _ = expand(pytorch(runPolicy={"schedulingPolicy": {"queue": "team"}}))
    assert [pod.name for pod in pods if pod.scheduler_name == "volcano"] == [
        "train-master-0",
        "train-worker-0",
        "train-worker-1",
    ]
    assert (group.annotations[QUEUE_NAME], group.min_resources) == ("team", {"cpu": 3 * CPU})


def test_the_ray_head_carries_its_sidecars():
    pods, _, _ = expand(
        ray("RayJob", rayClusterSpec=ray_cluster(enableInTreeAutoscaling=True), submissionMode="SidecarMode")
    )
    assert amounts_of_pod(pods[0])["cpu"] == 2 * CPU


def test_a_volcano_job_requests_the_minimum_of_each_task_first():
    big = {"name": "c", "image": "x", "resources": {"requests": {"cpu": 10}}}
    tasks = {"name": "a", "minAvailable": 1, **role(4)}, {"name": "b", **role(1, containers=[big])}
    _, (group,), _ = expand(volcano(*tasks, minAvailable=3))
    assert (group.min_task_member, group.min_resources) == ({"a": 1, "b": 1}, {"cpu": 12 * CPU, "pods": 3 * CPU})


def runtime(*names, **spec):
    step = {"labels": {"trainer.kubeflow.org/trainjob-ancestor-step": "trainer"}}
    pod = {"template": template(containers=[{"name": "node", "image": "x"}])}
    jobs = [{"name": name, "template": {"metadata": {} if at else step, "spec": pod}} for at, name in enumerate(names)]
    return manifest("ClusterTrainingRuntime", TRAINER, "rt", template={"spec": {"replicatedJobs": jobs}}, **spec)


def train_job(**spec):
    trainer = {"numNodes": 3, "resourcesPerNode": {"limits": {"cpu": 2}}}
    return manifest("TrainJob", TRAINER, "t", runtimeRef={"name": "rt"}, trainer=trainer, **spec)


SELECTOR = {"nodeSelector": {"pool": "gpu"}}
PATCH = {"spec": {"replicatedJobs": [{"name": "node", "template": {"spec": {"template": {"spec": SELECTOR}}}}]}}
PATCHES = [
    {"runtimePatches": [{"trainingRuntimeSpec": {"template": PATCH}}]},
    {"podTemplateOverrides": [{"targetJobs": [{"name": "node"}], "spec": SELECTOR}]},
    {"podSpecOverrides": [{"targetJobs": [{"name": "node"}], **SELECTOR}]},
]


@pytest.mark.parametrize("patch", PATCHES)
@pytest.mark.parametrize(
    "names, policy", [(["node"], {"torch": {}}), (["launcher", "node"], {"mpi": {"runLauncherAsNode": True}})]
)
def test_a_train_job_fills_in_its_runtime(names, policy, patch):
    pods, (group,), warnings = expand(
        runtime(*names, mlPolicy=policy, podGroupPolicy={"coscheduling": {}}), train_job(**patch)
    )
    assert [amounts_of_pod(pod) for pod in pods] == 3 * [{"cpu": 2 * CPU}]
    assert (group.minimum, pods[-1].spec.node_selector, warnings) == (3, {"pool": "gpu"}, [])


LWS = "leaderworkerset.sigs.k8s.io/"


@pytest.mark.parametrize(
    "workload, annotation, label",
    [
        (job_set({**WORKER, "replicas": 3}), "alpha.jobset.sigs.k8s.io/exclusive-topology", "job-name"),
        (leader_worker_set(size=2, workerTemplate=template()), f"{LWS}exclusive-topology", f"{LWS}group-key"),
        (
            leader_worker_set(size=4, subGroupPolicy={"subGroupSize": 2}, workerTemplate=template()),
            f"{LWS}subgroup-exclusive-topology",
            f"{LWS}subgroup-key",
        ),
    ],
)
def test_exclusive_topology_gives_each_part_a_rack(workload, annotation, label):
    engine = Engine()
    engine.apply(*(make_node(name).capacity(cpu=8, pods=9).label("rack", name[0]).obj() for name in ("a1", "a2", "b1")))
    engine.apply(marked(workload, annotations={annotation: "rack"}))
    engine.run()
    pairs = {(engine.core.pod(key).labels[label], node[0]) for key, node in engine.bindings.items()}
    assert (len(engine.bindings), len(pairs), sorted(dict(pairs).values())) == (4, 2, ["a", "b"])


@pytest.mark.parametrize(
    "workload, count, text",
    [
        (
            marked(job(suspend=True), labels={"kueue.x-k8s.io/queue-name": "q", "kueue.x-k8s.io/priority-class": "p"}),
            1,
            "these are not honoured: kueue.x-k8s.io/queue-name, kueue.x-k8s.io/priority-class",
        ),
        (job(template=template({"kai.scheduler/queue": "q"}, restartPolicy="Never")), 1, "KAI's"),
        (marked(job(), annotations={"armadaproject.io/gangId": "g"}), 1, "Armada's"),
        (marked(job(), annotations={"yunikorn.apache.org/task-groups": "[]"}), 1, "YuniKorn's"),
        (marked(job(), annotations={MIN_MEMBER: "2"}), 1, "creates no gang"),
        (job_set(WORKER, restartBudget=3), 4, "restartBudget: this is not a known field of JobSetSpec"),
        (train_job(), 0, "ClusterTrainingRuntime rt is not in the input"),
    ],
)
def test_what_is_not_heeded_draws_one_warning(workload, count, text):
    pods, _, (warning,) = expand(workload)
    assert len(pods) == count
    assert text in warning


@pytest.mark.parametrize(
    "workload, text",
    [
        (pytorch(runPolicy={"schedulingPolicy": {"minAvailble": 1}}), "did you mean minAvailable?"),
        (pytorch(runPolicy={"schedulingPolicy": {"priorityClass": "x"}}), "schedulingPolicy.priorityClass: found"),
        (ray(**ray_cluster({"numOfHosts": 10**9})), "workerGroupSpecs[0].replicas: found 2000000001 pods"),
        (job(scheduling={"schedulingPolicy": {"gang": {"minCount": 2}}}), "at most 1, the parallelism"),
        (job_set(WORKER, DRIVER, scheduling={"replicatedJobs": BY_ROLE[:1]}), "no entry for d"),
    ],
)
def test_mistakes_are_refused(workload, text):
    with pytest.raises(InputError) as caught:
        expand(workload)
    assert text in str(caught.value)
