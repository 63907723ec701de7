"""A workload keeps its queue, wherever it names it and whether or not it is a gang."""

import json

import pytest

from gangsched import Engine
from gangsched.kinds import WorkloadKind
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_node, make_pod_group
from tests import dump_manifests as dump
from tests.grove_manifests import clique, clique_set, pod_spec
from tests.scheduler.manifests.test_operators import SIZES, VOLCANO, pytorch, runtime, train_job
from tests.scheduler.manifests.test_user_trees import Stages, stages
from tests.scheduler.manifests.test_workloads import DRIVER, deployment, job, job_set, manifest, template, volcano

GANG = {"schedulingPolicy": {"gang": {}}}
WITH_TEMPLATES = {
    **{name: workload for name, (workload, pods, _) in SIZES.items() if pods and "submitter" not in name},
    **{kind: deployment() | {"kind": kind} for kind in ("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet")},
    "gang Deployment": deployment(scheduling=GANG, strategy={"type": "Recreate"}),
    "Volcano Job": volcano({"name": "w", "replicas": 2, "template": template()}),
    "wrapped Job": manifest("Wrapper", "example.com/v1", "w", inner=job()),
    "wrapped gang": manifest("Wrapper", "example.com/v1", "w", inner=job(scheduling=GANG)),
}
SPARK = manifest("SparkApplication", "sparkoperator.k8s.io/v1beta2", "s", image="x", driver={}, executor={})
ALL = {
    **WITH_TEMPLATES,
    "TrainJob": train_job(),
    "Spark": SPARK,
    "Grove": clique_set(clique("a"), queue=""),
    "a user's tree": stages(a=pod_spec(1), b=pod_spec(1)),
}


class Wrapper(WorkloadKind):
    api, kind = "example.com/v1", "Wrapper"

    def expand(self, workload):
        return workload.wrapped(workload.spec["inner"], "spec", "inner")


def named(obj, queue="a"):
    meta = obj.get("metadata", {})
    return obj | {"metadata": meta | {"annotations": meta.get("annotations", {}) | {QUEUE_NAME: queue}}}


def in_templates(workload, queue="a"):
    def edited(part):
        return named(part, queue) if "containers" in part.get("spec", ()) else part

    return json.loads(json.dumps(workload), object_hook=edited)


def loaded(*objects, **options):
    engine = Engine(policy="drf", plugins=[Wrapper, Stages], **options)
    engine.apply(make_node("n").capacity(cpu=64, gpu=8, pods=110).obj(), Queue("a"), Queue("b"), *objects)
    return engine


def queues(*objects, **options):
    """The queues that the root groups and the pods without a group name."""
    cluster = loaded(*objects, **options).cluster
    roots = [group for group in cluster.groups.values() if not group.parent_name]
    alone = [pod for pod in cluster.pods.values() if not pod.group_name]
    return {each.annotations.get(QUEUE_NAME, "default") for each in (*roots, *alone)}


@pytest.mark.quick(only=["RayService-always"])
@pytest.mark.parametrize("gangs", ["always", "never"])
@pytest.mark.parametrize("kind", ALL)
def test_a_workload_names_its_queue_in_its_metadata(kind, gangs):
    assert queues(runtime("node"), named(ALL[kind]), operator_gangs=gangs) == {"a"}


@pytest.mark.quick(only=["no sign of a gang"])
@pytest.mark.parametrize("kind", WITH_TEMPLATES)
def test_a_workload_names_its_queue_in_its_templates(kind):
    assert queues(in_templates(WITH_TEMPLATES[kind]), operator_gangs="always") == {"a"}


@pytest.mark.parametrize("scheduling", [None, {}])
def test_a_job_set_names_its_queue_on_its_job(scheduling):
    assert queues(job_set(DRIVER | {"template": named(DRIVER["template"])}, scheduling=scheduling)) == {"a"}


@pytest.mark.parametrize("gangs", ["always", "never"])
def test_an_operators_field_counts_without_volcanos_group(gangs):
    workload = pytorch({"schedulerName": "coscheduling"}, runPolicy={"schedulingPolicy": {"queue": "a"}})
    spark = SPARK | {"spec": SPARK["spec"] | {"batchScheduler": "volcano", "batchSchedulerOptions": {"queue": "a"}}}
    assert queues(workload, spark, operator_gangs=gangs) == {"a"}


@pytest.mark.parametrize(
    ("workload", "winner"),
    [
        (job(), "template"),
        (job(scheduling=GANG), "metadata"),
        (ALL["group-min-member"], "template"),
        (pytorch(runPolicy={"schedulingPolicy": {"queue": "spec"}}), "spec"),
        (volcano({"name": "w", "replicas": 1, "template": template()}, queue="spec"), "spec"),
    ],
)
def test_of_several_names_the_one_at_the_usual_place_wins(workload, winner):
    assert queues(named(in_templates(workload, "template"), "metadata")) == {winner}


def test_a_hand_written_group_takes_no_queue_from_a_workload_that_joins_it():
    joining = job(template=template(restartPolicy="Never", schedulingGroup={"podGroupName": "g"}))
    assert queues(make_pod_group("g").min_count(1).obj(), named(in_templates(joining))) == {"default"}


def test_later_completions_stay_in_the_queue():
    workload = named(job(completions=3))
    workload["spec"]["template"]["metadata"]["annotations"] = {"gangsched.dev/duration": "10s"}
    engine = loaded(workload, finish_by_duration=True)
    engine.run_until("25s")
    assert [(pod.name, pod.annotations[QUEUE_NAME]) for pod in engine.cluster.pods.values()] == [("sum-00002", "a")]


def test_a_warning_says_where_a_real_volcano_reads_the_queue():
    assert "reads it in spec.queue" in "".join(loaded(named(ALL["Volcano Job"])).warnings)
    assert "real Volcano" not in "".join(loaded(named(job()), named(pytorch())).warnings)


def dumped_gang(owner, *, is_owned=True):
    group = manifest("PodGroup", "scheduling.k8s.io/v1beta1", "g", schedulingPolicy={"gang": {"minCount": 1}})
    pod = dump.pod("p", owner=owner, schedulingGroup={"podGroupName": "g"})
    return dump.dumped(group, owner=owner if is_owned else None), pod


def test_a_dumped_workload_gives_its_queue_to_its_pods_or_its_group():
    owner = dump.dumped(named(job()), active=1)
    assert queues(dump.pod("p", owner=owner), owner) == queues(*dumped_gang(owner), owner) == {"a"}
    assert queues(named(dump.pod("p", owner=owner), "b"), owner) == {"b"}


@pytest.mark.parametrize(("is_owned", "queue"), [(True, "a"), (False, "default")])
def test_a_dumped_group_takes_the_queue_of_its_pods_if_a_workload_owns_it(is_owned, queue):
    owner = dump.dumped(in_templates(job()), active=1)
    group, pod = dumped_gang(owner, is_owned=is_owned)
    assert queues(owner, group, named(pod)) == {queue}


def test_a_dump_keeps_the_queue_that_the_real_volcano_chooses():
    owner = dump.dumped(named(job(template=template(restartPolicy="Never", **VOLCANO))), active=1)
    assert queues(owner, dump.pod("p", owner=owner, **VOLCANO)) == {"default"}


@pytest.mark.parametrize("order", ["group pod", "pod group", "group pod group"])
def test_a_workloads_group_and_its_pods_may_arrive_one_by_one(order):
    group, pod = dumped_gang(dump.dumped(job()))
    engine = loaded()
    for name in order.split():
        engine.apply({"group": group, "pod": named(pod)}[name])
    assert [each.annotations.get(QUEUE_NAME) for each in engine.cluster.groups.values()] == ["a"]
