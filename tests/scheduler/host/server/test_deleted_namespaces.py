"""A deleted Namespace takes its contents along."""

import pytest

from gangsched import Engine, engine_at
from gangsched_framework.objects import Namespace
from tests import kueue_manifests as kueue
from tests.dump_manifests import dumped
from tests.scheduler.host.running import app, ran, then
from tests.scheduler.why.manifests import job, node, obj, pod, quota, template, with_meta

TEAM = obj("v1", "Namespace", "team")


def inside(namespace, *manifests):
    return [with_meta(each, namespace=namespace) for each in manifests]


def contents(namespace):
    """They fill a node, and the quota holds one replica back."""
    budget = obj("policy/v1", "PodDisruptionBudget", "keep", spec={"selector": {}, "minAvailable": 1})
    workloads = job("train", 2, template(2)), pod("bare", 2), app("Deployment", "web", template(2), replicas=2)
    return inside(namespace, quota(8), budget, *workloads)


@pytest.mark.parametrize("target", ["namespace/team", TEAM, Namespace("team")], ids=["name", "manifest", "object"])
def test_nothing_of_a_deleted_namespace_stays(target):
    engine = then(ran(node("a"), TEAM, *contents("team")), pod("other"))
    assert len(engine.bindings) == 4
    engine.delete(target)
    engine.run()
    world = engine.core.world
    assert (engine.bindings, list(engine.cluster.jobs)) == ({"default/other": "a"}, ["pod/default/other"])
    assert [*world.resource_quotas, *world.disruption_budgets, *world.forest.groups()] == []
    engine.delete("pod/other")
    assert len(then(engine, TEAM, *contents("team")).bindings) == 4


@pytest.mark.parametrize("others", [0, 100])
def test_a_later_deletion_finds_what_has_come_since_the_first(others):
    engine = then(ran(node("a")), Namespace("first"))
    engine.delete(Namespace("first"))
    then(engine, TEAM, *contents("team"), *(pod(f"other-{number}", 9) for number in range(others)))
    engine.delete(TEAM)
    world = engine.core.world
    assert [*world.resource_quotas, *world.disruption_budgets, *world.forest.groups()] == []
    assert (len(engine.cluster.jobs), engine.api_server.workloads.applied) == (others, {})


def test_whatif_gives_the_nodes_of_a_dumps_namespace_to_a_waiting_job():
    (running,) = inside("team", pod("bare", nodeName="a"))
    engine = ran(dumped(node("a")), dumped(TEAM), dumped(running, phase="Running"), dumped(pod("other")))
    answer = engine.whatif(delete="namespace/team").document()
    assert [[each["job"] for each in answer[effect]] for effect in ("deleted", "starts")] == [
        ["pod/team/bare"],
        ["pod/default/other"],
    ]


def test_its_local_queues_go_too():
    (local,) = inside("team", kueue.kueue("LocalQueue", "x", clusterQueue="x"))
    engine = kueue.cluster(kueue.queue("x", 4), TEAM, local)
    engine.delete(TEAM)
    assert not then(engine, TEAM, *inside("team", kueue.job("a", "x"))).bindings
    assert then(engine, local).bindings


@pytest.mark.parametrize("name", ["default", "kube-system", "kube-public"])
def test_a_namespace_that_a_server_would_not_delete_keeps_its_pods(name):
    engine = Engine()
    then(engine, node("a"), Namespace(name), *inside(name, pod("bare")))
    engine.delete(Namespace(name))
    assert engine.bindings == {f"{name}/bare": "a"}


def test_a_trace_may_still_delete_the_contents_itself():
    events = {"t": 0, "add": [node("a"), TEAM, *inside("team", pod("bare"))]}, {"t": 5, "delete": TEAM}
    trace = [{"gangsched_trace": 1}, *events, {"t": 90, "delete": "pod/team/bare"}]
    assert [len(engine_at(trace, time, quiet=True).bindings) for time in ("4s", "1m", "2m")] == [1, 0, 0]
