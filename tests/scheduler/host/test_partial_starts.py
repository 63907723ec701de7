"""A training job that stops for want of a gang is named, with its cause and a cure that works, by every route."""

import pytest

from gangsched import Engine, make_node, make_pod, make_queue, replay_trace, to_manifest
from tests.scheduler.why.manifests import template
from tests.training_manifests import kubeflow, role

GANG_CURE = "submit such jobs as gangs"
NODES = [make_node(f"n{at}").capacity(cpu=32, memory="64Gi", gpu=8).obj() for at in range(4)]


def queues(**capability_of_a):
    return [make_queue("a").capability(**capability_of_a).obj(), make_queue("b").obj()]


def training(name, queue, **spec):
    """Three of the four nodes for an hour."""
    job = kubeflow("PyTorchJob", {"Worker": role(3, template(8), restartPolicy="OnFailure")}, name=name, spec=spec)
    job["metadata"]["annotations"] = {"scheduling.volcano.sh/queue-name": queue, "gangsched.dev/duration": "1h"}
    return job


def waiting_gang(queue):
    pods = template(8)
    pods["spec"]["restartPolicy"] = "Never"
    spec = {"parallelism": 3, "completions": 3, "template": pods, "scheduling": {"schedulingPolicy": {"gang": {}}}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": training("other", queue)["metadata"], "spec": spec}


def played(policy, gangs, *objects):
    engine = Engine(policy=policy, operator_gangs=gangs)
    engine.apply(NODES, *objects)
    engine.run_until("121m")
    return engine


def said(route, policy, *objects):
    """What the route says of the job ``first``, which has no gang."""
    if route == "replay":
        manifests = [each if isinstance(each, dict) else to_manifest(each) for each in (*NODES, *objects)]
        events = [{"gangsched_trace": 1}, {"t": 0, "add": manifests}]
        warnings = replay_trace(events, policy=policy, operator_gangs="never", quiet=True).summary["warnings"]
    elif route == "engine":
        warnings = played(policy, "never", *objects).warnings
    else:
        return " ".join(str(played(policy, "never", *objects).why("pytorchjob/first")).split())
    (warning,) = [each for each in warnings if "first" in each and "hold" in each]
    return warning


ROUTES = pytest.mark.parametrize("route", ["engine", "replay", "why"])


@ROUTES
def test_a_gang_cures_a_stop_at_the_share(route):
    objects = *queues(), training("first", "a"), waiting_gang("b")
    text = said(route, "proportion", *objects)
    assert "queue a" in text
    assert GANG_CURE in text
    cured = played("proportion", "always", *objects)
    assert cured.job_state("pytorchjob/first") == cured.job_state("job/other") == "complete"


@pytest.mark.quick(only=["engine"])
@ROUTES
def test_a_share_is_named_on_a_full_cluster_too(route):
    service = [make_pod(f"web-{at}").requests(gpu=8).in_queue("b").obj() for at in range(2)]
    text = said(route, "proportion", *queues(), *service, training("first", "a"))
    assert GANG_CURE in text
    assert set(played("proportion", "always", *queues(), *service, training("first", "a")).bindings) == {
        "default/web-0",
        "default/web-1",
    }


@pytest.mark.quick(only=["drf-engine"])
@ROUTES
@pytest.mark.parametrize("policy", ["drf", "hdrf", "proportion"])
def test_gangs_cure_a_deadlock(route, policy):
    objects = *queues(), training("first", "a"), training("second", "b")
    text = said(route, policy, *objects)
    assert all(words in text for words in ("second", "deadlock", GANG_CURE))
    assert "change that Queue" not in text
    cured = played(policy, "always", *objects)
    assert cured.job_state("pytorchjob/first") == cured.job_state("pytorchjob/second") == "complete"


@pytest.mark.quick(only=["drf-engine"])
@ROUTES
@pytest.mark.parametrize("policy", ["drf", "proportion"])
def test_only_a_change_of_the_queue_cures_a_stop_at_the_capability(route, policy):
    text = said(route, policy, *queues(gpu=16), training("first", "a"))
    assert ("raise" if route == "why" else "change that Queue") in text
    assert GANG_CURE not in text
    cured = played(policy, "never", *queues(gpu=16), training("first", "a"))
    cured.apply(queues(gpu=24))
    cured.run()
    assert cured.job_state("pytorchjob/first") == "complete"


@pytest.mark.parametrize("route", ["engine", "replay"])
def test_a_job_beyond_both_its_share_and_its_capability_needs_both_cures(route):
    first = training("first", "a")
    first["spec"]["pytorchReplicaSpecs"]["Worker"]["replicas"] = 4
    text = said(route, "proportion", *queues(gpu=24), first, waiting_gang("b"))
    assert GANG_CURE in text
    assert "also needs a higher capability" in text
    for gpus, state in ((24, "active"), (32, "complete")):
        cured = played("proportion", "always", *queues(gpu=gpus), first, waiting_gang("b"))
        assert cured.job_state("pytorchjob/first") == state


@pytest.mark.parametrize("route", ["engine", "replay"])
def test_a_job_that_is_larger_than_the_cluster_does_not_blame_its_queue(route):
    job = training("first", "a")
    job["spec"]["pytorchReplicaSpecs"]["Worker"]["replicas"] = 5
    text = said(route, "proportion", *queues(), job)
    assert "queue" not in text.lower()
    assert "more than the whole cluster has" in text
    assert played("proportion", "always", *queues(), job).bindings == {}


def test_a_tables_job_without_a_gang_gets_the_same_cause_and_cure():
    rows = [{"name": name, "submit": 0, "duration": 3600, "gpus": 24, "queue": name} for name in ("a", "b")]
    stopped = replay_trace(rows, "4x8gpu", policy="drf", gangs="none", quiet=True)
    assert any(each.startswith("deadlock") and GANG_CURE in each for each in stopped.summary["warnings"])
    cured = replay_trace(rows, "4x8gpu", policy="drf", quiet=True)
    assert sorted(job["finished"] for job in cured.whole_jobs) == [3600, 7200]
