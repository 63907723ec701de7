"""An elastic gang regains a task that it needs, before its spare pods take the place."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node


def task(name, replicas, minimum):
    container = {"name": "main", "image": "train", "resources": {"requests": {"cpu": "1"}}}
    spec = {"restartPolicy": "OnFailure", "schedulerName": "default-scheduler", "containers": [container]}
    return {"name": name, "replicas": replicas, "minAvailable": minimum, "template": {"spec": spec}}


def running(policy, servers):
    tasks = [task("ps", servers, 1), task("worker", 4, 2)]
    spec = {"minAvailable": 3, "schedulerName": "default-scheduler", "tasks": tasks}
    job = {"apiVersion": "batch.volcano.sh/v1alpha1", "kind": "Job", "metadata": {"name": "train"}, "spec": spec}
    engine = Engine(policy=policy)
    engine.apply(make_node("n").capacity(cpu=3, pods=9).obj(), job)
    engine.run()
    return engine


def tasks_after_run(engine):
    engine.run()
    return sorted(key.split("-")[1] for key in engine.bindings)


@pytest.mark.parametrize("policy", ["kube", "fifo", "drf"])
def test_an_evicted_server_goes_before_the_spare_workers(policy):
    engine = running(policy, servers=1)
    engine.evict("pod/train-ps-0")
    assert tasks_after_run(engine) == ["ps", "worker", "worker"]


def test_a_healthy_job_grows_by_each_task():
    engine = running("kube", servers=3)
    engine.apply(make_node("more").capacity(cpu=2, pods=9).obj())
    assert tasks_after_run(engine) == ["ps", "ps", "worker", "worker", "worker"]
