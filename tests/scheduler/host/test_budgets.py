"""A PodDisruptionBudget's status follows its pods, as under a cluster's disruption controller."""

import random

import pytest
import yaml
from click.testing import CliRunner

from gangsched import Engine, engine_at, replay_trace
from gangsched.cli.main import main
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import PodDisruptionBudget
from tests.call_counts import calls_of
from tests.dump_manifests import condition, dumped
from tests.pool_manifests import member, pool
from tests.scheduler.host.running import HIGH, app, at, evict, ran, then
from tests.scheduler.why.manifests import job, loaded, node, obj, pod, priority_class, template


def budget(name="web", labels=None, **spec):
    selector = {"matchLabels": labels or {"app": name}}
    return obj("policy/v1", "PodDisruptionBudget", name, spec={"selector": selector, **spec})


def web(replicas, name="web", gpus=1, **spec):
    return app("Deployment", name, template(gpus, 0, **spec), replicas=replicas)


def allowed(engine, name="web"):
    return engine.core.world.disruption_budgets[f"default/{name}"].disruptions_allowed


def dumped_pods(count):
    meta, ready = {"labels": {"app": "web"}}, [condition("Ready")]
    pods = (pod(f"web-{number}", 1, 0, meta, nodeName="a") for number in range(count))
    return [dumped(each, phase="Running", conditions=ready) for each in pods]


def dumped_budget(*, minimum, healthy):
    status = {"currentHealthy": healthy, "desiredHealthy": minimum, "expectedPods": healthy}
    return dumped(budget(minAvailable=minimum), disruptionsAllowed=max(0, healthy - minimum), **status)


def copies(engine, folder):
    engine.save(folder / "saved")
    return engine.fork(), Engine.load(folder / "saved"), engine


@pytest.mark.parametrize(
    ("bound", "on_one_node", "on_two"),
    [
        ({"minAvailable": 3}, 1, 3),
        ({"minAvailable": "50%"}, 1, 3),
        ({"maxUnavailable": 1}, 0, 1),
        ({"maxUnavailable": "40%"}, 1, 3),
    ],
)
def test_a_budget_from_manifests_follows_the_pods_that_start(bound, on_one_node, on_two, tmp_path):
    engine = ran(node("a", 4), web(6), budget(**bound))
    assert (allowed(engine), engine.warnings) == (on_one_node, [])
    for each in copies(engine, tmp_path):
        assert allowed(then(each, node("b"))) == on_two


@pytest.mark.parametrize(("minimum", "victim"), [(1, "deployment/default/web"), (2, "pod/default/batch")])
def test_its_room_decides_the_victim_in_a_run_and_in_whatif(minimum, victim):
    batch = pod("batch", 1, priorityClassName="middle")
    engine = ran(HIGH, priority_class("middle", 5), node("a", 3), web(2), batch, budget(minAvailable=minimum))
    urgent = pod("urgent", 1, priorityClassName="high")
    assert [each["job"] for each in engine.whatif(add=urgent).document()["evicted"]] == [victim]
    (evicted,) = then(engine, urgent).evicted
    assert evicted.startswith(victim.partition("/")[2])


def probed(manifest, seconds):
    probe = {"tcpSocket": {"port": 80}, "initialDelaySeconds": seconds}
    manifest["spec"]["template"]["spec"]["containers"][0]["readinessProbe"] = probe
    return manifest


def test_a_pod_is_healthy_after_its_probes_and_before_min_ready_seconds(tmp_path):
    manifest = probed(app("Deployment", "web", template(1, 0), replicas=3, minReadySeconds=100), 30)
    engine = at(loaded(node("a"), manifest, budget(minAvailable=1)), 10)
    for each in copies(engine, tmp_path):
        assert [allowed(at(each, second)) for second in (29, 30)] == [0, 2]


def test_a_running_pod_stays_healthy_when_a_new_template_has_slower_probes(tmp_path):
    engine = ran(node("a"), probed(web(4), 30), budget(minAvailable=1))
    assert (engine.now, allowed(engine)) == (30 * SECOND, 3)
    engine.apply(probed(web(4), 600))
    for each in copies(engine, tmp_path):
        assert allowed(at(each, 40)) == 2  # the rollout may take one old pod away at once


def test_a_run_does_not_wait_for_the_probes_of_pods_without_a_budget():
    assert ran(node("a"), probed(web(2), 30), budget("other", minAvailable=1)).now == 0


def test_a_pool_removes_a_node_once_the_probes_give_the_budget_room():
    apart = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "kubernetes.io/hostname"}
    preferred = [{"weight": 100, "podAffinityTerm": apart}]
    affinity = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}
    manifest = probed(web(2, affinity=affinity), 900)
    engine = loaded(pool(), member("n1"), member("n2"), manifest, budget(minAvailable=1))
    assert len(set(at(engine, 899).bindings.values())) == 2
    engine.run()
    assert len(engine.cluster.nodes) == 1


@pytest.mark.parametrize("with_job", [False, True])
def test_the_command_whatif_warns_only_of_a_status_that_no_controller_can_tell(with_job, tmp_path):
    etl = job("etl", 2, template(1, meta={"labels": {"app": "etl"}}), scheduling=None)
    of_job = [etl, budget("etl", maxUnavailable=1)] if with_job else []
    path = tmp_path / "cluster.yaml"
    path.write_text(yaml.safe_dump_all([node("a"), node("b"), web(2), budget(minAvailable=1), *of_job]))
    result = CliRunner().invoke(main, ["whatif", "-f", str(path), "--drain", "a"])
    assert result.exit_code == 0
    warnings = [line for line in result.stderr.splitlines() if "disruptionsAllowed" in line]
    assert ["PodDisruptionBudget/etl:" in line for line in warnings] == [True] * with_job


def test_a_dumped_budget_is_used_up_and_keeps_the_pods_that_the_dump_lacks(tmp_path):
    engine = ran(dumped(node("a")), *dumped_pods(3), dumped_budget(minimum=3, healthy=5))
    assert allowed(engine) == 2
    for each in copies(engine, tmp_path):
        evict(each, "web-0")
        assert allowed(each) == 1
        evict(each, "web-1", "web-2")
        assert allowed(each) == 0


def test_a_dumped_budget_first_makes_up_for_the_pods_that_it_lacks():
    engine = ran(dumped(node("a")), *dumped_pods(1), dumped_budget(minimum=3, healthy=1))
    assert [allowed(then(engine, web(replicas))) for replicas in (2, 3)] == [0, 1]


def test_a_status_counts_the_pods_that_a_server_lists_after_it():
    engine = Engine()
    engine.apply(dumped(node("a")), dumped_budget(minimum=3, healthy=4))
    assert allowed(then(engine, *dumped_pods(4))) == 1


def test_a_pod_whose_labels_change_leaves_its_budget():
    pods = [pod(name, 1, meta={"labels": {"app": "web"}}) for name in "xyz"]
    engine = ran(node("a"), *pods, budget(minAvailable=1))
    assert allowed(engine) == 2
    assert allowed(then(engine, pod("x", 1, meta={"labels": {"app": "other"}}))) == 1


def test_a_rollouts_surge_is_no_replica():
    engine = ran(node("a", 4), web(4), budget(maxUnavailable=1))
    rollout = web(4, gpus=8)
    rollout["spec"]["strategy"] = {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    then(engine, rollout)
    assert (len(engine.cluster.pods), allowed(engine)) == (5, 1)


@pytest.mark.parametrize(("bound", "room"), [({"minAvailable": 1}, 2), ({"maxUnavailable": 1}, 0)])
def test_a_job_has_no_replicas_for_max_unavailable(bound, room):
    etl = job("etl", 3, template(1, meta={"labels": {"app": "web"}}), scheduling=None)
    assert allowed(ran(node("a"), etl, budget(**bound))) == room


def test_a_status_that_you_write_stays():
    engine = ran(node("a"), web(4), budget(minAvailable=1) | {"status": {"disruptionsAllowed": 1}})
    assert allowed(engine) == 1


def test_a_watch_reports_each_new_status_itself():
    engine = ran(dumped(node("a")), *dumped_pods(3))
    engine.apply({"type": "ADDED", "object": dumped_budget(minimum=1, healthy=3)})
    evict(engine, "web-0")
    assert allowed(engine) == 2


@pytest.mark.parametrize(("is_recorded", "room"), [(False, 1), (True, 2)])
def test_so_does_a_recording(is_recorded, room):
    start = {"t": 0, "add": [node("a"), *dumped_pods(3), dumped_budget(minimum=1, healthy=3)]}
    trace = [{"gangsched_trace": 1, "recorded": is_recorded}, start, {"t": 10, "delete": "pod/web-0"}]
    assert allowed(engine_at(trace, "1m", quiet=True)) == room


def test_a_traces_budget_follows_its_pods_and_its_edits(tmp_path):
    trace = [
        {"gangsched_trace": 1},
        {"t": 0, "add": [node("a"), budget(minAvailable=1), web(3)]},
        {"t": 20, "update": web(5)},
        {"t": 40, "update": budget(maxUnavailable=1)},
        {"t": 60, "update": PodDisruptionBudget("default", "web", None, 7)},
    ]
    assert [allowed(engine_at(trace, time, quiet=True)) for time in ("10s", "30s", "50s", "70s")] == [2, 4, 1, 7]
    assert not replay_trace(trace, quiet=True).summary.get("warnings")
    for each in copies(engine_at(trace[:2], "10s", quiet=True), tmp_path):
        assert allowed(then(each, web(4))) == 3


def test_a_replay_warns_of_a_status_that_no_controller_can_tell():
    etl = job("etl", 3, template(1, meta={"labels": {"app": "web"}}), scheduling=None)
    trace = [{"gangsched_trace": 1}, {"t": 0, "add": [node("a"), etl, budget(maxUnavailable=1)]}]
    warnings = replay_trace(trace, quiet=True).summary["warnings"]
    assert sum(":2: PodDisruptionBudget/web: status.disruptionsAllowed" in text for text in warnings) == 1


@pytest.mark.parametrize("seed", range(8))
def test_after_random_changes_each_status_is_what_its_pods_give(seed, tmp_path):
    draw, names = random.Random(seed), ("web", "api", "db")
    replicas = dict.fromkeys(names, 3)
    engine = ran(node("a", 4), node("b", 4), *(web(3, name) for name in names))
    engine.apply(budget("web", minAvailable=2), budget("api", maxUnavailable=2), budget("db", minAvailable="50%"))
    for _ in range(15):
        name, step = draw.choice(names), draw.choice(["scale", "evict", "node", "copy"])
        if step == "scale":
            replicas[name] = draw.randint(1, 5)
            engine.apply(web(replicas[name], name))
        elif step == "evict" and engine.bindings:
            evict(engine, draw.choice(sorted(engine.bindings)).removeprefix("default/"))
        elif step == "node":
            engine.delete("node/b") if engine.core.node("b") else engine.apply(node("b", 4))
        else:
            engine = draw.choice(copies(engine, tmp_path))
        engine.run()
        desired = {"web": 2, "api": max(0, replicas["api"] - 2), "db": -(-replicas["db"] // 2)}
        for name in names:
            healthy = sum(key.startswith(f"default/{name}-") for key in engine.bindings)
            assert allowed(engine, name) == max(0, healthy - desired[name])


@pytest.mark.quick(only=[])
@pytest.mark.parametrize("is_one_call", [False, True])
def test_the_work_is_linear_in_the_budgets_although_they_share_a_label(is_one_call):
    def calls(count):
        meta = {"labels": {"tier": "chart"}}
        names = [f"s{number}" for number in range(count)]
        releases = [
            [web(2, name, 0, meta=meta), budget(name, {"app": name, "tier": "chart"}, maxUnavailable=1)]
            for name in names
        ]
        engine = ran(*(node(f"n{number}") for number in range(20)))

        def install():
            for objects in [releases] if is_one_call else releases:
                then(engine, *objects)

        work = calls_of(install)
        assert {allowed(engine, name) for name in names} == {1}
        return work

    assert calls(200) < 4.2 * calls(50)
