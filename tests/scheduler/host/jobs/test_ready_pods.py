"""A pod is ready after its probes' initial delay and ``minReadySeconds``, which pace rollouts and start orders."""

import pytest

from gangsched import Engine
from gangsched_framework.durations import SECOND
from tests.scheduler.host.running import app, at, created, lasting, ran, started, uids
from tests.scheduler.why.manifests import node, pod, template
from tests.training_manifests import after, job_set, leader_worker_set, replicated

NODES = [node(f"n{index}") for index in range(4)]


def probed(each=None, image="app", **delays):
    each = each or template()
    probes = {name: {"initialDelaySeconds": delay, "tcpSocket": {"port": 80}} for name, delay in delays.items()}
    each["spec"]["containers"][0] |= {"image": image, **probes}
    return each


def updated(kind, each, **spec):
    """An engine whose three replicas have got the template ``each`` just now, and the uids of the old pods."""
    engine = ran(*NODES, app(kind, "web", replicas=3), retry="on-release")
    old = set(uids(engine).values())
    engine.apply(app(kind, "web", each, replicas=3, **spec))
    engine.run_ready()
    return engine, old


def old_pods_go_at(engine, old):
    seconds = []
    for second in range(engine.now // SECOND, 100):
        left = old & set(uids(at(engine, second)).values())
        seconds += [second] * (len(old) - len(left))
        old = left
    return seconds


@pytest.mark.parametrize(
    ("delays", "spec", "pace"),
    [
        ({}, {}, 0),
        ({}, {"minReadySeconds": 8}, 8),
        ({"readinessProbe": 5}, {}, 5),
        ({"readinessProbe": 5, "startupProbe": 7}, {}, 7),
        ({"readinessProbe": 5}, {"minReadySeconds": 8}, 13),
        ({"livenessProbe": 5}, {}, 0),
    ],
)
def test_a_rollout_waits_for_each_new_pod(delays, spec, pace):
    engine, old = updated("Deployment", probed(image="new", **delays), **spec)
    assert old_pods_go_at(engine, old) == [pace, 2 * pace, 3 * pace]
    assert engine.warnings == []


def test_a_rival_takes_the_node_that_a_rollout_frees():
    """Kubernetes 1.34.3 gave these times."""
    engine, old = updated("Deployment", probed(image="new"), minReadySeconds=8)
    engine.api_server.start_clock(list(engine.cluster.pods.values()))
    at(engine, 3).apply(pod("rival", meta=lasting(25)))
    assert old_pods_go_at(engine, old) == [8, 41, 49]


def test_a_copy_keeps_the_timers(tmp_path):
    engine, old = updated("Deployment", probed(image="new"), minReadySeconds=8)
    at(engine, 3).save(tmp_path / "saved")
    for copy in (engine.fork(), Engine.load(tmp_path / "saved")):
        assert old_pods_go_at(copy, old) == [8, 16, 24]


def test_run_waits_for_the_whole_rollout():
    engine, _ = updated("StatefulSet", probed(image="new"), minReadySeconds=8)
    engine.run()
    assert (engine.now, engine.api_server.workloads.rollouts) == (24 * SECOND, {})


ORDERED = {
    "OrderedReady": app("StatefulSet", "db", probed(readinessProbe=4), replicas=2, minReadySeconds=6),
    "LeaderReady": leader_worker_set(probed(readinessProbe=10), template(), size=2, startupPolicy="LeaderReady"),
    "dependsOn": job_set(replicated("a", 1, probed(startupProbe=10)), replicated("b", dependsOn=after("a"))),
}


@pytest.mark.parametrize("workload", ORDERED.values(), ids=ORDERED)
def test_a_later_pod_is_created_when_the_first_is_ready(workload):
    engine = started(NODES, workload)
    assert [len(created(at(engine, second))) for second in (9, 10)] == [1, 2]
