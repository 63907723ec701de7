"""What a user's callbacks, and the objects that a user holds, may do to an engine."""

from datetime import timedelta

import pytest

from gangsched import Engine
from gangsched.host.user_controllers.contract import Controller
from gangsched_framework.errors import GangschedError, PluginError
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods


@pytest.fixture
def engine():
    engine = Engine()
    engine.apply(make_node("n").capacity(cpu=8, pods=110).obj(), make_pods(3, "p").requests(cpu=1).obj())
    return engine


@pytest.mark.parametrize("problem", [ValueError, KeyboardInterrupt])
def test_an_exception_of_a_listener_of_events_or_of_a_generator_is_harmless(engine, problem):
    def fail(*_):
        engine.on_report.clear()
        raise problem

    engine.on_report.append(fail)
    for call in (engine.run, lambda: engine.run_until(0, fail), lambda: engine.apply(fail() for _ in "a")):
        with pytest.raises(problem):
            call()
    engine.run()
    assert len(engine.bindings) == 3


def test_an_interrupt_is_harmless_only_to_the_engine_whose_callback_it_hit(engine):
    def interrupt():
        raise KeyboardInterrupt

    class TriesAnotherEngine(Controller):
        def reconcile(self, client):
            engine.run_until(0, interrupt)

    outer = Engine(plugins=[TriesAnotherEngine])
    with pytest.raises(KeyboardInterrupt):
        outer.apply(make_pod("p").obj()), outer.run()
    with pytest.raises(GangschedError, match="failed earlier"):
        outer.fork()
    assert len(engine.run()) == 3


def test_the_clock_stays_where_a_listener_has_advanced_it(engine):
    engine.on_report.append(lambda report: engine.advance(2))
    engine.run_until(timedelta(seconds=3))
    assert engine.now == 6 * 10**9


def test_a_listener_may_remove_itself(engine):
    seen = []
    engine.on_report += [lambda report: engine.on_report.pop(0), seen.append]
    assert engine.run() == seen


def test_held_bindings_follow_a_reconfigured_engine_but_not_its_fork(engine):
    held = engine.bindings
    engine.step()
    engine.reconfigure(engine.config)
    engine.run()
    engine.finish("p-0")
    engine.fork().finish("p-1")
    assert list(held) == ["default/p-1", "default/p-2"]


@pytest.mark.parametrize("make", [make_pod, make_node, make_pod_group, make_composite_pod_group])
def test_an_edit_of_a_built_object_reaches_no_later_one(make):
    builder = make("a")
    first, second = make_pods(2).obj()
    for edited in (builder.obj(), first):
        edited.labels["x"] = edited.annotations["x"] = "y"
    assert not any("x" in each.labels or each.annotations for each in (builder.obj(), make("b").obj(), second))


def test_an_evict_function_may_put_the_default_back_and_raise(engine):
    def fail_once(_):
        engine.host.evict = engine.host.delete_victim
        raise ValueError("refused")

    engine.run()
    engine.host.evict = fail_once
    engine.apply(make_pod("urgent").priority(9).requests(cpu=8).obj())
    with pytest.raises(ValueError, match="refused"):
        engine.run()
    engine.run()
    assert list(engine.bindings) == ["default/urgent"]


def test_an_engine_goes_on_after_its_controller_has_raised_and_loses_no_change():
    seen = []

    class Flaky(Controller):
        name = "Flaky"

        def applied(self, obj):
            seen.append(obj.name)
            if obj.name == "n":
                raise ValueError

        def reconcile(self, client): ...

    engine = Engine(plugins=[Flaky])
    with pytest.raises(PluginError):
        engine.apply(make_node("n").capacity(pods=1).obj(), make_pod("p").obj())
    engine.run()
    assert (seen[:2], engine.bindings) == (["n", "p"], {"default/p": "n"})
