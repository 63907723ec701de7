"""An operator sums its gang's ``minResources`` from the templates as they are written, each in its own way."""

import pytest

from gangsched import Engine
from gangsched_framework.objects import PodGroup
from tests.scheduler.host.running import HIGH, places, ran, then
from tests.scheduler.why.manifests import GPU, node, pod, read, template
from tests.training_manifests import job_set, kubeflow, leader_worker_set, replicated, role, train_job

CPU_AND_LIMIT = {"requests": {"cpu": 1}, "limits": {GPU: 4}}
ONLY_LIMITS = {"limits": {"cpu": 1, GPU: 4}}
BOTH = {"requests": {"cpu": 1, GPU: 4}, "limits": {GPU: 4}}


def for_volcano(resources, **spec):
    return template(
        containers=[{"name": "main", "image": "app", "resources": resources}], schedulerName="volcano", **spec
    )


def two_pods(kind, each):
    if kind == "TrainJob":
        return train_job(job_set(replicated("node", 2, each)), podGroupPolicy={"volcano": {}})
    if kind == "LeaderWorkerSet":
        return [leader_worker_set(each, each, size=2)]
    return [kubeflow(kind, {"Launcher" if kind == "MPIJob" else "Master": role(1, each), "Worker": role(1, each)})]


def min_resources(manifests):
    [group] = [obj for obj in read(Engine(), *manifests).objects if isinstance(obj, PodGroup)]
    return {name: amount // 10**9 for name, amount in group.min_resources.items()}


@pytest.mark.parametrize(
    ("kind", "resources", "expected"),
    [
        ("PyTorchJob", CPU_AND_LIMIT, {"cpu": 2}),
        ("PyTorchJob", ONLY_LIMITS, {"cpu": 2, GPU: 8}),
        ("PyTorchJob", BOTH, {"cpu": 2, GPU: 8}),
        ("LeaderWorkerSet", CPU_AND_LIMIT, {"cpu": 2}),
        ("LeaderWorkerSet", ONLY_LIMITS, {}),
        ("LeaderWorkerSet", BOTH, {"cpu": 2, GPU: 8}),
        ("TrainJob", CPU_AND_LIMIT, {"cpu": 2}),
        ("TrainJob", ONLY_LIMITS, {}),
        ("MPIJob", CPU_AND_LIMIT, {"cpu": 2, GPU: 8}),
    ],
)
def test_each_operator_has_its_own_rule_for_limits(kind, resources, expected):
    assert min_resources(two_pods(kind, for_volcano(resources))) == expected


@pytest.mark.parametrize(("kind", "cpus"), [("PyTorchJob", 2), ("LeaderWorkerSet", 6), ("TrainJob", 6)])
@pytest.mark.parametrize("place", ["init container", "pod"])
def test_the_training_operator_counts_only_the_containers(kind, cpus, place):
    more = {"requests": {"cpu": 3}}
    each = for_volcano(CPU_AND_LIMIT)
    if place == "pod":
        each["spec"]["resources"] = more
    else:
        each["spec"]["initContainers"] = [{"name": "first", "image": "app", "resources": more}]
    assert min_resources(two_pods(kind, each)) == {"cpu": cpus}


def test_only_the_pods_of_the_minimum_count_and_a_stated_amount_wins():
    roles = {"Master": role(1, for_volcano(BOTH)), "Worker": role(3, for_volcano(BOTH))}
    of_two = kubeflow("PyTorchJob", roles, schedulingPolicy={"minAvailable": 2})
    stated = kubeflow("PyTorchJob", roles, schedulingPolicy={"minResources": {"cpu": 7}})
    assert (min_resources([of_two]), min_resources([stated])) == ({"cpu": 2, GPU: 8}, {"cpu": 7})


@pytest.mark.parametrize(("resources", "preempts"), [(CPU_AND_LIMIT, True), (BOTH, False)])
def test_enqueue_lets_an_urgent_job_preempt_if_its_gpus_are_only_limits(resources, preempts):
    plugins = [{"name": name} for name in ("priority", "overcommit", "predicates")]
    config = {"actions": "enqueue, allocate, preempt", "tiers": [{"plugins": plugins}]}
    low = pod("low", 8, schedulerName="volcano")
    engine = ran(node("n"), HIGH, low, config=config)
    [urgent] = two_pods("PyTorchJob", for_volcano(resources, priorityClassName="high"))
    urgent["spec"]["runPolicy"] = {"schedulingPolicy": {"priorityClass": "high"}}
    assert bool(places(then(engine, urgent))["j-master-0"]) == preempts
