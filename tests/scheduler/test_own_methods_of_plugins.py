"""A plugin's calls of its own methods follow Python's rules, and its helpers may have the names of unused methods."""

import pytest

from gangsched import Engine, GangschedError, make_node, make_pod
from gangsched.bench.plugin_times import PluginTimer
from gangsched.controllers import Controller
from gangsched_framework.api import unschedulable
from gangsched_framework.registry import is_also_plugin


def chosen_node(engine):
    engine.apply([make_node(name).capacity(cpu=4, pods=110).obj() for name in "ab"], make_pod("p").obj())
    engine.run()
    return engine.bindings["default/p"]


class Strict:
    def filter(self, state, pod, node, strict=False):
        return unschedulable("not b") if strict and node.name != "b" else None

    def pre_enqueue(self, pod, node=None):
        return None if node is None else node.name != "b"

    def pre_score(self, state, pod, nodes=(), node=None):
        return None if node is None else node.name != "b"

    @staticmethod
    def permit(state, pod, node_name, strict=False):
        return node_name != "b" if strict else None

    @classmethod
    def pre_bind(cls, state, pod, node_name, strict=False):
        return node_name != "b" if strict else None

    def events_to_register(self, node=None):
        return () if node is None else node.name != "b"


REFUSALS = {
    "a keyword of filter": lambda own, pod, node: own.filter(None, pod, node, strict=True),
    "a fourth argument of filter": lambda own, pod, node: own.filter(None, pod, node, True),
    "only keywords": lambda own, pod, node: own.pre_enqueue(pod=pod, node=node),
    "a fourth argument of pre_score": lambda own, pod, node: own.pre_score(None, pod, (), node),
    "a static method": lambda own, pod, node: own.permit(None, pod, node.name, True),
    "a class method": lambda own, pod, node: own.pre_bind(None, pod, node.name, strict=True),
    "events": lambda own, pod, node: own.events_to_register(node=node),
}


@pytest.mark.parametrize("as_instance", [False, True])
@pytest.mark.parametrize("call", REFUSALS)
def test_a_plugin_calls_its_own_method_with_other_arguments(call, as_instance):
    class Prefers(Strict):
        def score(self, state, pod, node):
            return 0 if REFUSALS[call](self, pod, node) else 100

    assert chosen_node(Engine(plugins=[Prefers() if as_instance else Prefers])) == "b"


def with_helper(name, **more):
    def only_b(self, state, pod, node):
        return unschedulable("not b") if getattr(self, name)(state, pod, node) else None

    return type("OnlyB", (), {"filter": only_b, name: lambda self, state, pod, node: node.name != "b", **more})


@pytest.mark.quick(only=["refuses"])
@pytest.mark.parametrize(
    "name", ["refuses", "overused", "settle", "branch", "never_fits", "popped", "clears", "rests_on"]
)
def test_a_filter_may_have_a_helper_of_this_name(name):
    timer = PluginTimer()
    timer.is_on = True
    assert chosen_node(Engine(plugins=[with_helper(name)()])) == "b"
    assert chosen_node(timer.engine(plugins=[with_helper(name)])) == "b"
    assert [row.extension_point for row in timer.rows() if row.plugin == "OnlyB"] == ["Filter"]


def test_the_answer_of_a_helper_is_not_checked():
    class OnlyB:
        def refuses(self, pod, node):
            return node.name != "b"

        def filter(self, state, pod, node):
            return unschedulable("not b") if self.refuses(pod, node) else None

    assert chosen_node(Engine(plugins=[OnlyB])) == "b"


def test_the_same_method_of_a_sort_is_checked():
    with pytest.raises(GangschedError, match="refuses takes 3"):
        Engine(plugins=[with_helper("refuses", job_key=lambda self, job: (0,))])


def test_a_controller_with_such_a_helper_does_not_become_a_plugin():
    assert not is_also_plugin(type("Mine", (with_helper("refuses"), Controller), {}))


def test_only_an_instance_counts_on_its_class_and_catches_its_own_exception():
    class Catches:
        calls = 0

        def pre_enqueue(self, pod):
            if pod is None:
                raise ValueError

        def filter(self, state, pod, node):
            type(self).calls += 1
            try:
                return self.pre_enqueue(None)
            except ValueError:
                return None

    with pytest.raises(GangschedError, match="pre_enqueue raised ValueError"):
        chosen_node(Engine(plugins=[Catches]))
    assert Catches.calls == 0
    assert chosen_node(Engine(plugins=[Catches()])) == "a"
    assert Catches.calls == 2
