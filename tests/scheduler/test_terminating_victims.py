"""A preemptor that counts only on terminating victims clears no nomination, unless its gate is stated as off."""

import pytest

from gangsched import (
    Engine,
    FeatureGates,
    Nominate,
    Scheduler,
    default_config,
    make_node,
    make_pod,
    make_pod_group,
    replay_trace,
)
from gangsched.live.scheduling.profile import live_config
from gangsched_framework.api import LowerPriorityPreemption

GATE = "SchedulerAsyncPreemption"
OFF = {GATE: False}


def clears(core, *, as_gang=False):
    """Return whether ``high`` takes the nomination of ``middle``, whose victim is terminating."""
    high = make_pod("high").requests(cpu=1).priority(9)
    objects = [
        make_node("n").capacity(cpu=1),
        make_pod("low").requests(cpu=1).node("n").terminating(),
        make_pod("middle").requests(cpu=1).priority(5).nominated("n"),
        *((make_pod_group("g").min_count(1).priority(9), high.in_group("g")) if as_gang else (high,)),
    ]
    for each in objects:
        core.add(each.obj())
    return any(isinstance(each, Nominate) and each.pod == "default/middle" for each in core.step().decisions)


@pytest.mark.parametrize("as_gang", [False, True])
@pytest.mark.parametrize(("gates", "expected"), [({}, False), ({GATE: True}, False), (OFF, True)])
def test_only_a_gate_that_is_stated_as_off_clears_the_nomination(gates, expected, as_gang):
    assert clears(Engine(feature_gates=gates).core, as_gang=as_gang) == expected


@pytest.mark.parametrize("as_gang", [False, True])
def test_a_preemption_plugin_of_a_user_follows_the_same_rule(as_gang):
    class Own(LowerPriorityPreemption):
        name = "Own"

    plugins = {"multiPoint": {"disabled": [{"name": "DefaultPreemption"}]}}
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"plugins": plugins}],
    }
    assert not clears(Engine(config, plugins=[Own]).core, as_gang=as_gang)
    assert clears(Engine(config, plugins=[Own], feature_gates=OFF).core, as_gang=as_gang)


def loaded(engine, folder):
    engine.save(folder / "saved")
    return Engine.load(folder / "saved").core


ROUTES = {
    "fork": lambda engine, _: engine.fork().core,
    "checkpoint": loaded,
    "its config": lambda engine, _: Engine(engine.config).core,
    "its gates": lambda engine, _: Engine(feature_gates=engine.gates).core,
    "its changes": lambda engine, _: Engine(feature_gates=engine.config.gates.changes()).core,
    "schedule": lambda engine, _: Scheduler.from_config(live_config(engine.config, "default-scheduler", True)),
}


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("route", ROUTES)
@pytest.mark.parametrize("text", ["", f"{GATE}=false"])
def test_a_copy_knows_whether_the_gate_was_stated(text, route, tmp_path):
    engine = Engine(feature_gates=FeatureGates.parse(text))
    assert clears(ROUTES[route](engine, tmp_path)) == bool(text)


def test_schedule_keeps_the_nomination_if_the_gate_was_on():
    config = live_config(default_config(FeatureGates({GATE: True})), "default-scheduler", True)
    assert not config.gates[GATE]
    assert not clears(Scheduler.from_config(config))


@pytest.mark.parametrize(("gates", "second_eviction"), [(None, 40), (f"{GATE}=false", 20)])
def test_a_replay_evicts_no_second_pod_while_the_first_terminates(gates, second_eviction):
    def pod(name, gpus, priority):
        return make_pod(name).requests(gpu=gpus).priority(priority).annotation("gangsched.dev/duration", "600s")

    nodes = [make_node("a").capacity(gpu=8), make_node("b").capacity(gpu=4)]
    running = [pod("low-a", 8, 0).node("a"), pod("low-b", 4, 1).node("b")]
    events = {0: nodes + running, 10: [pod("middle", 4, 5)], 20: [pod("high", 8, 9)]}
    trace = [{"gangsched_trace": 1}, *({"t": t, "add": [each.obj() for each in added]} for t, added in events.items())]
    replay = replay_trace(trace, until=100, grace=30, feature_gates=gates, quiet=True)
    evictions = [(row["time"], row["pod"]) for row in replay.evictions]
    assert evictions == [(10, "default/low-a"), (second_eviction, "default/low-b")]


@pytest.mark.parametrize(("gates", "path"), [(None, "job-level"), (OFF, "engine")])
def test_the_job_level_path_knows_only_the_default(gates, path):
    rows = [{"submit": 0, "duration": 9, "gpus": 1}]
    assert replay_trace(rows, "1x8gpu", policy="fifo", feature_gates=gates, quiet=True).summary["path"] == path
