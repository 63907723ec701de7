"""``retry: on-release`` on an embedded engine, and against the oracle, which retries every job at every release."""

from __future__ import annotations

from random import Random

import pytest

from gangsched import Engine, replay_trace
from gangsched.engine.model.settings import Settings
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from gangsched_queue.fair.lane_tree import PlainLanes
from tests.budget import steps
from tests.properties.test_idle_retries import Story
from tests.scheduler.replay.traces import write

HOST = "kubernetes.io/hostname"


def one_node(*objects, **options):
    engine = Engine(retry="on-release", **options)
    engine.apply(make_node("n").capacity(cpu=4, pods=110).label(HOST, "n").obj())
    return engine, tried(engine, *objects)


def tried(engine, *objects):
    engine.apply(*objects)
    names = [report.entity.name for report in engine.run()]
    engine.core._check()
    return names


def pod(name, cpu=4):
    return make_pod(name).requests(cpu=cpu)


def test_no_timer_runs_and_a_release_or_a_new_node_is_used_at_once():
    engine, first = one_node(*(pod(name).obj() for name in "cba"))
    assert (first, engine.core.next_due()) == (["c", "b", "a"], None)
    assert [entity.key.name for entity in engine.queue_state().parked] == ["a", "b"]

    engine.delete(pod("c").obj())
    assert tried(engine) == ["b"]
    assert tried(engine, make_node("m").capacity(cpu=4, pods=110).obj()) == ["a"]
    assert (engine.now, len(engine.bindings)) == (0, 2)


def test_a_job_that_changes_is_retried():
    group = make_pod_group("g")
    engine, _ = one_node(group.min_count(2).obj(), *make_pods(2).requests(cpu=3).in_group("g").obj(), pod("p", 9).obj())

    tried(engine, group.min_count(1).obj(), pod("p", 1).obj())

    assert sorted(engine.bindings) == ["default/p", "default/pod-0"]


def test_an_event_that_the_rejecting_plugin_registered_is_a_reason_to_retry():
    engine, _ = one_node(pod("web", 1).affinity(HOST, {"app": "db"}).obj())

    assert tried(engine, pod("db", 1).label("app", "db").obj()) == ["db", "web"]


def test_a_release_during_the_cycle_is_not_lost():
    engine, _ = one_node(pod("a").obj())
    engine.apply(pod("b").obj())
    cycle = engine.core.pop()
    cycle.decide()
    engine.core.delete(pod("a").obj())
    engine.host.carry_out(cycle.submit().decisions)

    assert tried(engine) == ["b"]


def test_a_failed_binding_still_backs_off():
    engine, _ = one_node()
    engine.host.bind_call = lambda bind: "no answer"

    assert tried(engine, pod("a").obj()) == ["a"]
    assert engine.core.next_due() == 2_000_000_000


def test_a_run_ends_beside_a_gated_pod():
    _, names = one_node(pod("large", 9).obj(), pod("gated").gate("wait").obj(), pod("a").obj())

    assert names == ["large", "a"]


@pytest.mark.parametrize("stuck", [pod("x").node_selector("no", "such"), pod("x").affinity(HOST, {"no": "such"})])
def test_strict_fifo_sets_aside_a_job_that_no_node_will_take(stuck):
    engine, _ = one_node(stuck.obj(), pod("a", 1).obj(), pod("b", 1).obj(), policy="strict-fifo")

    assert sorted(engine.bindings) == ["default/a", "default/b"]


def use_the_oracle(engine):
    settings = engine.config.settings(oracle=True)
    engine._build(engine.config, settings, engine.registry)


@pytest.mark.quick(only=["few-easy"])
@pytest.mark.parametrize(
    "policy", ["kube", "sjf", "strict-fifo", "easy", "proportion", "conservative", "srtf", "fairshare"]
)
@pytest.mark.parametrize("seeds", [(0, 2, 19), pytest.param(range(3, 60), marks=pytest.mark.slow)], ids=["few", "many"])
def test_decisions_equal_the_oracles(tmp_path, policy, seeds):
    for seed in seeds:
        trace = write(tmp_path / "t.jsonl", Story(seed, rich=seed % 3 == 2, ranks=seed % 3 > 0).events)
        options = dict(policy=policy, retry="on-release", lenient=True, check=True, quiet=True)

        fast, plain = (replay_trace(trace, on_start=start, **options).summary for start in (None, use_the_oracle))

        assert fast["decisions_hash"] == plain["decisions_hash"], seed


@pytest.mark.quick(only=["quick-sjf"])
@pytest.mark.parametrize("policy", ["sjf", "easy", "drf", "hdrf", "proportion", "fairshare"])
@pytest.mark.parametrize(
    "seeds",
    [range(steps(1, 2)), pytest.param(range(2, 12), marks=pytest.mark.slow)],
    ids=["quick", "many"],
)
def test_the_lane_tree_makes_the_attempts_of_the_plain_search(policy, seeds):
    def attempts(rows, lane_tree):
        reports = []

        def start(engine):
            engine._build(engine.config, Settings(retry="on-release", lane_tree=lane_tree), engine.registry)
            assert isinstance(engine.core.queue.waiting.backlog.order.lanes, PlainLanes) != lane_tree
            engine.on_report.append(lambda report: reports.append((report.time, report.entity)))

        run = replay_trace(rows, ["2x8gpu,cpu=32", "2x4gpu,cpu=48"], policy=policy, on_start=start, quiet=True)
        return reports, run.summary

    for draw in map(Random, seeds):
        split = draw.choice(["pods", "nodes"])
        rows = [
            {"submit": at, "duration": draw.randint(5, 60), "time_limit": draw.randint(5, 90), split: pods}
            | {"gpus": pods * draw.randint(0, 3), "cpus": pods * draw.randint(8, 30), "queue": draw.choice("abcd")}
            for at, pods in enumerate(draw.choices([1, 2, 3], k=40))
        ]

        assert attempts(rows, True) == attempts(rows, False)
