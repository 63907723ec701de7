"""What the engine shows at a prompt and in its log."""

from datetime import timedelta

import pytest
import structlog
from structlog.testing import capture_logs

from gangsched import Engine, PluginError
from gangsched.cli.views.run_view import view_run
from gangsched_framework.api import parse_resources, wait
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods

NODE = make_node("n1").capacity(cpu=4, memory="16Gi", gpu=8, pods=110).obj()
NO_GPU = "0/1 nodes are available: 1 Insufficient nvidia.com/gpu."


def gang(name, size, gpu, priority=0):
    pods = make_pods(size, name).requests(gpu=gpu).priority(priority).in_group(name).obj()
    return [make_pod_group(name).min_count(size).priority(priority).obj(), *pods]


@pytest.fixture
def logs():
    structlog.reset_defaults()
    with capture_logs() as captured:
        yield captured


def test_the_reprs_are_summaries():
    engine = Engine()
    engine.apply(NODE, gang("a", 2, 1), gang("b", 50, 1))
    cluster = engine.cluster
    shown = (*engine.run_ready(), engine, engine.core, cluster, NODE, cluster.nodes["n1"], cluster.pods["default/a-0"])
    shown += cluster.groups["podgroup/default/a"], cluster.jobs["podgroup/default/b"], engine.core._handle
    assert list(map(repr, shown)) == [
        "<CycleReport 1 at 0s, podgroup/default/a: 2 of 2 pods bound>",
        f"<CycleReport 2 at 0s, podgroup/default/b: 0 of 50 pods bound, '{NO_GPU}'>",
        "<Engine at 0s: 1 node, 2 of 52 pods bound>",
        "<Scheduler at 0s: 1 node, 2 of 52 pods bound>",
        "<ClusterView at 0s: 1 node, 2 of 52 pods bound>",
        "<Node n1: cpu=4, memory=16Gi, pods=110, nvidia.com/gpu=8>",
        "<NodeView n1: 2 pods, free: cpu=4, memory=16Gi, pods=108, nvidia.com/gpu=6>",
        "<Pod default/a-0: on n1, group a, nvidia.com/gpu=1>",
        "<PodGroup default/a: minimum 2>",
        "<JobView podgroup/default/b: waiting, 0 of 50 pods bound, queue default>",
        "<Handle: 1 node, 2 of 52 pods bound>",
    ]


@pytest.mark.parametrize("text", ["cpu=1500m", "memory=2G", "memory=1536Mi", "memory=1073741825", "a.com/x=1000"])
def test_an_amount_is_shown_exactly_as_people_write_it(text):
    amounts = parse_resources(dict([text.split("=")]))
    assert repr(amounts) == f"Resources({text})"
    assert repr(amounts.plus(amounts, -2)) == f"Resources({text.replace('=', '=-')})"


def test_a_failed_engine_still_has_a_repr():
    engine = Engine(plugins=[type("Broken", (), {"filter": lambda *_: 1 / 0})])
    engine.apply(NODE, make_pod("p").obj())
    with pytest.raises(PluginError):
        engine.run()
    assert "failed earlier (plugin Broken" in repr(engine)


@pytest.mark.parametrize("job", [gang("new", 1, 8, 5), make_pod("new-0").requests(gpu=8).priority(5).obj()])
def test_the_log_has_the_time_the_nodes_the_victims_and_the_reason(job, logs):
    engine = Engine(logging=True)
    engine.advance(7)
    engine.apply(NODE, make_pod("old").requests(gpu=8).node("n1").obj(), job)
    engine.run()
    first, last = (line for line in logs if line["event"] == "submitted")
    assert (logs[0]["time"], first["time"], last["time"]) == (7 * 10**9, 7 * 10**9, engine.now)
    assert (first["nodes"], first["victims"], first["plugins"]) == ({}, ["default/old"], ["NodeResourcesFit"])
    assert first["reason"].startswith(NO_GPU)
    assert first["nominated"] == last["nodes"] == {"default/new-0": "n1"}
    assert (last["victims"], last["reason"]) == ([], "")


def test_a_pod_that_waits_at_permit_is_logged_as_bound_once(logs):
    engine = Engine(logging=True, plugins=[type("Waits", (), {"permit": lambda *_: wait(timedelta(minutes=1))})])
    engine.apply(NODE, make_pod("p").obj())
    engine.run_ready()
    assert (logs[-1]["bound"], logs[-1]["nodes"]) == (0, {})
    next(iter(engine.core.waiting_pods)).allow("Waits")
    engine.run_ready()
    assert (logs[-1]["event"], logs[-1]["nodes"]) == ("wait_ended", {"default/p": "n1"})


def test_questions_log_nothing_but_a_users_fork_does(logs):
    engine = Engine(logging=True)
    engine.apply(NODE, gang("g", 2, 8))
    assert logs.pop()["event"] == "gated"
    engine.why("g"), engine.why(), engine.whatif(add_nodes=1), engine.explain("g-0"), engine.recent_failures()
    assert logs == []
    engine.fork().step()
    assert logs[0]["event"] == "popped"


def test_each_group_of_a_failed_tree_has_the_message_of_preemption_once(tmp_path):
    engine = Engine()
    engine.apply(NODE, make_composite_pod_group("root").min_group_count(100).obj())
    for name in map("g{}".format, range(100)):
        group = make_pod_group(name).parent("root").min_count(1).obj()
        engine.apply(group, make_pod(name).requests(gpu=1).in_group(name).obj())
    reports = engine.run_ready()
    engine.save(tmp_path / "engine")
    for each in (engine, Engine.load(tmp_path / "engine")):
        texts = [group.conditions[0].message for group in each.cluster.groups.values()]
        assert [text.count("No preemption victims") for text in texts] == [1] * 101
    assert {group.message.count("No preemption victims") for group in view_run(engine, reports).entities[0].groups} == {
        1
    }
