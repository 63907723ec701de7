"""``Engine.reconfigure`` goes on under the new configuration, or says why it cannot."""

import pytest

from gangsched import Engine, GangschedError, make_node, make_pod, make_pod_group, make_pods, replay_trace
from gangsched.config.policies import POLICIES

NODE = make_node("n").label("kubernetes.io/hostname", "n").capacity(gpu=8, pods=110).obj()


def gang(name, duration="1h"):
    group = make_pod_group(name).min_count(2).annotation("gangsched.dev/duration", duration)
    return [group.obj(), *make_pods(2, name).requests(gpu=4).in_group(name).obj()]


def busy(**options):
    engine = Engine(**options)
    for arrival in (NODE, gang("a"), gang("b")):
        engine.apply(arrival)
        engine.run()
    return engine


def next_to_start(engine):
    engine.finish("a")
    engine.run()
    return {engine.cluster.pods[key].group_name for key in engine.bindings}


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("old", POLICIES)
def test_each_pair_of_presets_works(old):
    for new in POLICIES:
        engine, config = busy(policy=old), Engine(policy=new).config
        engine.reconfigure(config)
        assert engine.config.retry == engine._settings.retry == config.retry
        assert next_to_start(engine.fork()) == next_to_start(engine) == {"b"}, new


def test_waiting_gangs_take_the_new_order():
    engine = busy(policy="conservative")
    engine.apply(gang("short", "1m"))
    engine.run()
    assert next_to_start(engine.fork()) == {"b"}
    engine.reconfigure(Engine(policy="sjf").config)
    assert next_to_start(engine) == {"short"}


def test_preemption_is_switched_off_and_on():
    engine = busy()
    engine.apply(make_pod("urgent").priority(100).requests(gpu=8).obj())
    for policy, is_bound in (("fifo", False), ("kube", True)):
        engine.reconfigure(Engine(policy=policy).config)
        engine.run()
        assert ("default/urgent" in engine.bindings) == is_bound


@pytest.mark.parametrize("method", ["filter", "on_session_open"])
def test_a_users_plugin_is_not_dropped(method):
    plugins = [type("Mine", (), {method: lambda *_: None})]
    engine = busy(plugins=plugins)
    with pytest.raises(GangschedError, match='lacks your plugin "Mine"'):
        engine.reconfigure(Engine(policy="fifo").config)
    engine.reconfigure(Engine(policy="fifo", plugins=plugins).config)
    assert next_to_start(engine) == {"b"}


@pytest.mark.parametrize(("new", "what"), [("kube", "one of its presets"), ("kueue-topology", "kueue-topology")])
def test_it_says_that_a_running_kueue_keeps_its_part(new, what):
    engine = busy(policy="kueue")
    first, before = engine.config, engine.warnings
    engine.reconfigure(Engine(policy=new).config)
    assert f"a change to or from {what} has no effect" in " ".join(engine.warnings)
    engine.reconfigure(first)
    assert engine.warnings == before


def test_a_replay_refuses_it_from_on_instant():
    instants = []

    def on_instant(player):
        engine = player.engine
        instants.append(engine.now)
        assert len(instants) == 1
        engine.reconfigure(engine.config)

    with pytest.raises(GangschedError, match="a callback has reconfigured"):
        replay_trace([{"submit": 0, "duration": 60, "gpus": 1}], "1x8gpu", on_instant=on_instant, quiet=True)
