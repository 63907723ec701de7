"""The sum that the engine keeps for each ResourceQuota, against a recount and the plain algorithm."""

from collections import Counter
from random import Random
from unittest.mock import patch

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.controllers import Controller
from gangsched_framework import resource_quota
from gangsched_framework.pod_requests import StatusAmounts
from gangsched_framework.quantity import UNIT
from gangsched_framework.resource_quota import covers, default_among, quota_usage
from tests.budget import seeds
from tests.scheduler.host.quota_manifests import NODE, job, manifest, quota, service, usual

STORAGE = manifest("storage.k8s.io/v1", "StorageClass", "disk", provisioner="example.com/disk")


class DeletesDoomedPods(Controller):
    def reconcile(self, client):
        for pod in list(client.cluster.pods.values()):
            if pod.node_name and pod.name.startswith("doomed"):
                client.delete(pod)


def in_any_namespace(draw, made):
    made["metadata"]["namespace"] = draw.choice(("default", "default", "other"))
    return made


def resized(pod, cpus):
    amounts = {"cpu": cpus * UNIT}
    return pod.with_status(evolve(pod.status, allocated={"c": StatusAmounts(amounts, amounts)}))


def add_job(draw, engine, number):
    made = job(f"j{number}", draw.randint(1, 3), cpu=draw.randint(1, 3), seconds=draw.choice((20, 100)))
    engine.apply(in_any_namespace(draw, made))


def add_doomed_pod(draw, engine, number):
    spec = job("any")["spec"]["template"]["spec"]
    engine.apply(in_any_namespace(draw, manifest("v1", "Pod", f"doomed{number}", spec=spec)))


def scale_pods_with_volumes(draw, engine, number):
    made = service("StatefulSet", "db", draw.randint(0, 4))
    claim = {"storageClassName": "disk", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 1}}}
    made["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": claim}]
    engine.apply(made)


def set_quota(draw, engine, number):
    operator = draw.choice((None, None, "In", "NotIn"))
    hard = {"cpu": draw.randint(6, 30)}
    if operator is None:
        hard["persistentvolumeclaims"] = draw.randint(2, 4)
    engine.apply(in_any_namespace(draw, quota(hard, operator, name=draw.choice("ab"))))


def delete_quota(draw, engine, number):
    if quotas := list(engine.core.world.resource_quotas.values()):
        engine.delete(draw.choice(quotas))


def set_default_class(draw, engine, number):
    engine.apply(usual(is_default=draw.random() < 0.5))


def resize_pod(draw, engine, number):
    running = [pod for pod in engine.core.world.pods.values() if pod.node_name]
    if running:
        engine.apply(resized(draw.choice(running), draw.randint(2, 6)))


def delete_pod(draw, engine, number):
    if pods := list(engine.core.world.pods.values()):
        engine.delete(draw.choice(pods))


STEPS = [add_job, set_quota, resize_pod] * 3
STEPS += [add_doomed_pod, scale_pods_with_volumes, delete_quota, set_default_class, delete_pod]


def assert_sums_equal_a_recount(world):
    default_class = default_among(world.priority_classes.values())
    for each in world.resource_quotas.values():
        covered = [pod for pod in world.pods.values() if covers(each, pod, default_class)]
        recount = sum((quota_usage([pod]) for pod in covered), Counter())
        assert world.quota_use.of(each, default_class) == recount


def story(seed, path, accelerators):
    """Yield the bindings, the held pods and the use of each quota after each step."""
    draw = Random(seed)
    engine = Engine(plugins=[DeletesDoomedPods], accelerators=accelerators)
    engine.apply(NODE, STORAGE, usual(), quota({"cpu": 12}, name="a"))
    for number in range(80):
        draw.choice(STEPS)(draw, engine, number)
        engine.run_until(f"{5 * (number + 1)}s")
        if number == 30:
            engine = engine.fork()
        elif number == 60:
            engine.save(path)
            engine = Engine.load(path, plugins=[DeletesDoomedPods])
        world = engine.core.world
        assert_sums_equal_a_recount(world)
        admission = engine.api_server.admission
        used = [admission.rules().used(each) for each in world.resource_quotas.values()]
        yield dict(engine.bindings), list(admission.held), used


@pytest.mark.parametrize("seed", seeds(4, 20))
def test_each_sum_equals_a_recount_and_admits_the_same_pods(seed, tmp_path):
    fast = list(story(seed, tmp_path / "fast", accelerators=True))
    assert fast == list(story(seed, tmp_path / "plain", accelerators=False))
    assert any(held for _, held, _ in fast)


def with_running_pods(pods, **options):
    engine = Engine(**options)
    engine.apply(NODE, quota({"cpu": 10}), job("first", pods))
    engine.run()
    return engine


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize("index", [0, 1])
def test_a_resized_pod_counts_by_itself_among_the_pods_of_its_spec(index, accelerators):
    engine = with_running_pods(2, accelerators=accelerators)
    pod = list(engine.core.world.pods.values())[index]
    engine.apply(resized(pod, 5))
    engine.apply(job("second", 10))
    assert len(engine.api_server.admission.held) == 6


def test_a_request_does_not_visit_the_running_pods():
    engine = with_running_pods(5)
    with patch.object(resource_quota, "covers", wraps=covers) as spy:
        engine.apply(job("second"))
    assert len({call.args[1].key for call in spy.call_args_list}) == 1


def test_a_deleted_quota_leaves_no_sum_and_its_successor_counts_all_pods():
    engine = with_running_pods(2)
    engine.delete(quota({"cpu": 10}))
    assert not engine.core.world.quota_use.sums
    engine.apply(job("second", 7))
    engine.run()
    engine.apply(quota({"cpu": 10}), job("third", 3))
    assert len(engine.api_server.admission.held) == 2
