"""A warning names the place where a workload's operator reads its queue, and a queue in that place takes effect."""

import re

import pytest

from gangsched import Engine
from gangsched.manifests.workloads.volcano_job.failure import timeout_of
from gangsched_framework.errors import InputError
from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.testing import make_node, make_queue
from tests.grove_manifests import clique, clique_set, graph, pod_spec
from tests.scheduler.manifests.test_queue_names import in_templates, named
from tests.scheduler.manifests.test_workloads import manifest, volcano

POD = {"spec": pod_spec(1, schedulerName="volcano")}
WORKERS = {"Worker": {"replicas": 1, "template": POD}}
RAY = {"headGroupSpec": {"template": POD}}
JOB = {"spec": {"template": {"spec": POD["spec"] | {"restartPolicy": "Never"}}}}
TRAINER = "trainer.kubeflow.org/v1alpha1"
RUNTIME = manifest(
    "ClusterTrainingRuntime",
    TRAINER,
    "r",
    podGroupPolicy={"volcano": {}},
    template={"spec": {"replicatedJobs": [{"name": "node", "template": JOB}]}},
)
SMALL_GANG = JOB | {"metadata": {"annotations": {"scheduling.volcano.sh/group-min-member": "1"}}}
SPARK = {"image": "x", "driver": {}, "executor": {}, "batchScheduler": "volcano"}
WORKLOADS = [
    manifest("PyTorchJob", "kubeflow.org/v1", "w", pytorchReplicaSpecs=WORKERS),
    manifest("TFJob", "kubeflow.org/v1", "w", tfReplicaSpecs=WORKERS),
    manifest("MPIJob", "kubeflow.org/v1", "w", mpiReplicaSpecs=WORKERS),
    manifest("RayCluster", "ray.io/v1", "w", **RAY),
    manifest("RayJob", "ray.io/v1", "w", rayClusterSpec=RAY),
    manifest("RayService", "ray.io/v1", "w", rayClusterConfig=RAY),
    manifest("SparkApplication", "sparkoperator.k8s.io/v1beta2", "w", **SPARK),
    manifest("TrainJob", TRAINER, "w", runtimeRef={"name": "r"}),
    manifest("Job", "batch/v1", "w", **JOB["spec"]),
    manifest("JobSet", "jobset.x-k8s.io/v1alpha2", "w", replicatedJobs=[{"name": "j", "template": SMALL_GANG}]),
    volcano({"name": "w", "replicas": 1, "template": POD}),
    clique_set(clique("a"), scheduler="volcano"),
    graph({"name": "a", "podTemplate": POD}, annotations={}),
]
READ_THEIR_METADATA = [
    manifest("MPIJob", "kubeflow.org/v2beta1", "w", mpiReplicaSpecs=WORKERS),
    manifest("LeaderWorkerSet", "leaderworkerset.x-k8s.io/v1", "w", leaderWorkerTemplate={"workerTemplate": POD}),
]


def run(workload):
    """Return the queues that get resources, and the warnings about the name of a queue."""
    engine = Engine(operator_gangs="always")
    node = make_node("n").capacity(cpu=64, memory="64Gi", gpu=8, pods=110).obj()
    engine.apply(node, make_queue("a").obj(), RUNTIME, workload)
    engine.run()
    served = {queue.name for queue in engine.shares().queues if any(queue.allocated.values())}
    return served, [text for text in engine.warnings if "queue-name" in text]


def with_value(obj, path, value="a"):
    if not path:
        return value
    key = path[0].removesuffix("[]")
    inner = with_value(obj.get(key) or {}, path[1:], value)
    return obj | {key: inner if key == path[0] else [inner]}


def following(warning, workload):
    if "on the pod template" in warning:
        return in_templates(workload)
    if mark := re.search(r"in the workload's (label|annotation) ([^\s;]+)", warning):
        return with_value(workload, ["metadata", f"{mark[1]}s", mark[2]])
    key, path = re.search(r"in (?:the annotation (\S+) of )?(spec[^\s;]+)", warning).groups()
    return with_value(workload, path.split(".") + (["metadata", "annotations", key] if key else []))


def kind(workload):
    return workload["kind"]


@pytest.mark.quick(only=["JobSet"])
@pytest.mark.parametrize("workload", WORKLOADS, ids=kind)
def test_an_annotation_that_the_operator_ignores_counts_with_a_warning(workload):
    served, (warning,) = run(named(workload))
    assert served == {"a"}
    assert run(following(warning, workload)) == run(following(warning, named(workload))) == ({"a"}, [])


@pytest.mark.quick(only=["PyTorchJob"])
@pytest.mark.parametrize("workload", [*WORKLOADS[:6], *READ_THEIR_METADATA], ids=kind)
def test_an_operator_does_not_read_the_pod_template(workload):
    served, (warning,) = run(in_templates(workload))
    assert served == {"a"}
    assert run(following(warning, workload)) == ({"a"}, [])


@pytest.mark.quick(only=["MPIJob1"])
@pytest.mark.parametrize("workload", [*WORKLOADS, *READ_THEIR_METADATA], ids=kind)
def test_a_wrong_key_leads_straight_to_the_operators_place(workload):
    mistaken = with_value(workload, ["metadata", "labels", QUEUE_NAME])
    served, (warning,) = run(mistaken)
    assert served == {"default"}
    assert run(following(warning, mistaken)) == ({"a"}, [])


@pytest.mark.parametrize("workload", READ_THEIR_METADATA, ids=kind)
def test_an_annotation_that_the_operator_reads_gets_no_warning(workload):
    assert run(named(workload)) == ({"a"}, [])


def test_the_queue_that_the_operator_would_choose_anyway_gets_no_warning():
    assert run(named(WORKLOADS[0], "default")) == ({"default"}, [])


def test_the_error_for_a_timeout_without_a_unit_advises_one_that_lasts_as_long():
    def job(timeout):
        policy = {"event": "PodEvicted", "action": "AbortJob", "timeout": timeout}
        return volcano({"name": "w", "replicas": 1, "template": POD}, policies=[policy])

    with pytest.raises(InputError, match=r"policies\[0\].timeout") as caught:
        Engine().apply(job(300))
    advised = job(re.findall(r'"(\w+)"', str(caught.value))[-1])
    engine = Engine()
    engine.apply(advised)
    assert not [text for text in engine.warnings if "timeout" in text]
    assert timeout_of(advised["spec"]["policies"][0]) == 300 * 10**9


def train_job(policy, *, queue_on_pods=True):
    """Return the engine that has run a TrainJob of two pods for Volcano, of which the node holds one."""
    pod = JOB["spec"]["template"] | {"metadata": {"annotations": {QUEUE_NAME: "a"} if queue_on_pods else {}}}
    jobs = [{"name": "node", "template": {"spec": {"parallelism": 2, "template": pod}}}]
    runtime = manifest("ClusterTrainingRuntime", TRAINER, "r", template={"spec": {"replicatedJobs": jobs}}, **policy)
    patches = [{"manager": "m", "trainingRuntimeSpec": {"template": {"metadata": {"annotations": {QUEUE_NAME: "a"}}}}}]
    job = manifest("TrainJob", TRAINER, "w", runtimeRef={"name": "r"}, runtimePatches=[] if queue_on_pods else patches)
    engine = Engine()
    engine.apply(make_node("n").capacity(cpu=64, memory="64Gi", gpu=1, pods=110).obj(), make_queue("a").obj())
    engine.apply(runtime, job)
    engine.run()
    return engine


@pytest.mark.parametrize("policy", [{}, {"podGroupPolicy": {"coscheduling": {}}}])
def test_a_train_job_without_volcanos_policy_is_no_gang_and_keeps_the_queue_of_its_pods(policy):
    engine = train_job(policy)
    (warning,) = engine.warnings
    assert "set podGroupPolicy: {volcano: {}} in its runtime" in warning
    assert len(engine.bindings) == 1
    assert {queue.name for queue in engine.shares().queues if queue.allocated} == {"a"}


def test_the_advised_policy_makes_a_train_job_a_gang():
    engine = train_job({"podGroupPolicy": {"volcano": {}}}, queue_on_pods=False)
    assert (len(engine.bindings), list(engine.warnings)) == (0, [])


def test_a_train_job_without_a_policy_is_told_that_volcano_reads_no_queue_in_its_patches():
    assert any("reads it on the pod template" in text for text in train_job({}, queue_on_pods=False).warnings)
