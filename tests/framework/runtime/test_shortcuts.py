"""Which inherited or declared shortcuts of a user's plugin the engine trusts, and what it says about the others."""

import re

import pytest

from gangsched import Engine
from gangsched.engine.inspection import Inspector
from gangsched.engine.slow_paths import slow_paths
from gangsched_framework.api import Columns, unschedulable
from gangsched_framework.runtime.shortcuts import lost_shortcuts, safe_attributes
from gangsched_framework.testing import check_declarations, make_node, make_pod, make_pod_group, make_pods
from gangsched_plugins.default_binder import DefaultBinder
from gangsched_plugins.node_unschedulable import NodeUnschedulable
from gangsched_plugins.scheduling_gates import SchedulingGates

NODES = [make_node(name).capacity(cpu=8, pods=9).obj() for name in "ab"]
POD = make_pod("p").requests(cpu=1).obj()


def ran(plugin, *objects):
    engine = Engine(plugins=[plugin], on_warning=lambda _: None)
    engine.apply(NODES, *(objects or [POD]))
    engine.run()
    return engine


def slow_paths_of(engine):
    return list(slow_paths(engine.core.frameworks["default-scheduler"], engine.registry))


class Fast:
    def filter(self, state, pod, node):
        return None

    def columns(self, pod, table):
        return Columns()


class NotA(Fast):
    def filter(self, state, pod, node):
        assert self.columns(pod, None).filter is None  # it stays callable
        return unschedulable("under repair") if node.name == "a" else None


@pytest.mark.parametrize("plugin", [NotA, NotA()], ids=["class", "instance"])
def test_an_override_is_called_in_place_of_inherited_columns(plugin):
    engine = ran(plugin)
    assert engine.bindings == engine.fork().bindings == {"default/p": "b"}
    assert "NotA must check each node separately" in Inspector(engine.core).why_no_columns(POD)


@pytest.mark.parametrize(
    ("base", "method"), [(Fast, "filter"), (DefaultBinder, "bind"), (SchedulingGates, "pre_enqueue")]
)
def test_the_advised_line_restores_a_lost_shortcut(base, method):
    body = {"name": "Mine", method: lambda *arguments: getattr(base, method)(*arguments)}
    lost = slow_paths_of(ran(type("Mine", (base,), body)))[0]
    assert (lost.plugin, lost.cause) == ("Mine", f"overrides {method}")

    exec(re.search("add (.*) to the class", lost.effect)[1], {base.__name__: base}, body)

    without_override = type("Mine", (base,), {"name": "Mine"})
    assert slow_paths_of(ran(type("Mine", (base,), body))) == slow_paths_of(ran(without_override))


def test_a_subclass_that_overrides_nothing_loses_nothing():
    registry = Engine().registry
    for name in registry:
        guarded = type("Mine", (), safe_attributes(type("Mine", (registry.class_of(name),), {})))
        assert not lost_shortcuts(guarded()), name


def test_a_subclass_of_the_default_binder_binds():
    bound = []

    class Recording(DefaultBinder):
        name = "Recording"

        def bind(self, state, pod, node_name):
            bound.append(pod.name)

    ran(Recording)
    assert bound == ["p"]


def test_judges_pod_alone_needs_no_other_method():
    class OnlySecond:
        judges_pod_alone = True

        def pre_filter(self, state, pod, nodes):
            return None, None if pod.group_name == "second" else unschedulable("over quota")

    gangs = [
        [make_pod_group(name).min_count(1).obj(), *make_pods(1, name).in_group(name).obj()]
        for name in ("first", "second")
    ]
    assert list(ran(OnlySecond, *gangs).bindings) == ["default/second-0"]


def test_data_named_applies_to_declares_nothing():
    plugin = type("Mine", (NotA,), {"applies_to": {"default"}})
    engine = ran(plugin)
    assert engine.bindings == {"default/p": "b"}
    assert "may depend on the time" in [each.cause for each in slow_paths_of(engine)]
    check_declarations(type("Mine", (plugin,), {"stateless": True}), NODES, make_pods(2).obj())


@pytest.mark.parametrize("is_instance", [False, True])
@pytest.mark.parametrize(
    ("method", "is_doubted"),
    [
        (lambda self, namespace: True, True),
        (staticmethod(lambda namespace: True), True),
        (lambda this, spec: True, False),
        (classmethod(lambda cls, pod_spec: True), False),
        (lambda self, pod: True, False),
        (lambda self, s: True, False),
        (lambda self, _unused: True, False),
        (lambda *arguments: True, False),
    ],
)
def test_a_helper_named_applies_to_gets_a_warning(method, is_doubted, is_instance):
    plugin = type("Mine", (Fast,), {"applies_to": method})
    warnings = ran(plugin() if is_instance else plugin).warnings
    assert ["applies_to(namespace)" in text for text in warnings] == [True] * is_doubted


def test_a_mixin_after_a_fast_base_class_is_asked():
    class PrefersLast:
        def score(self, state, pod, node):
            return 100 * (node.name == "n1")

    class Both(NodeUnschedulable, PrefersLast):
        name = "Both"

    engine = Engine(plugins=[Both])
    engine.apply([make_node(name).capacity(pods=9).obj() for name in ("n0", "n1")], make_pod("p").obj())
    engine.run()
    assert engine.bindings == {"default/p": "n1"}
