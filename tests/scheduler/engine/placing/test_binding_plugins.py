"""Plugins around a binding: what the submit asks them, and who hears that it was carried out."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import pytest
from attrs import evolve

from gangsched import Engine, Scheduler, default_config
from gangsched_framework.cycle_state import CycleState
from gangsched_framework.handle import Handle
from gangsched_framework.objects import ClusterObject, Pod
from gangsched_framework.profile import PluginRef
from gangsched_framework.status import Status
from gangsched_plugins.default_registry import default_registry
from tests.scheduler.engine.kube.cycles.harness import Cluster, inner, leaf, node, pod, pods

Asked = tuple[str, type[Any], Mapping[str, Any]]


class _Noting:
    """Keeps in ``args["heard"]`` what it is told."""

    def __init__(self, args: Mapping[str, Any], handle: Handle) -> None:
        self._heard: list[tuple[str, ...]] = args["heard"]

    @property
    def name(self) -> str:
        return type(self).__name__


class Listener(_Noting):
    def post_bind(self, pod: Pod, node_name: str) -> None:
        self._heard.append((pod.name, node_name))


class _Asked(_Noting):
    """Notes whether the state belongs to a placement."""

    def _note(self, point: str, state: CycleState) -> None:
        self._heard.append((point, "pod alone" if state.placement is None else "in a placement"))


class Keeper(_Asked):
    def reserve(self, state: CycleState, pod: Pod, node_name: str) -> Status | None:
        self._note("reserve", state)
        return None

    def unreserve(self, state: CycleState, pod: Pod, node_name: str) -> None:
        self._note("unreserve", state)


class Guard(_Asked):
    def permit(self, state: CycleState, pod: Pod, node_name: str) -> Status | None:
        self._note("permit", state)
        return None


BOUND: dict[str, list[ClusterObject]] = {
    "a plain pod": [pod("a")],
    "a gang": [leaf("g", 3), *pods("g", 3)],
    "a large gang": [leaf("g", 12), *pods("g", 12)],
    "a large tree": [inner("R", 2), leaf("g", 6, "R"), leaf("h", 6, "R"), *pods("g", 6), *pods("h", 6)],
    "a large gang of which one finds no node": [leaf("g", 12), *pods("g", 12), pod("wide", "g", cpu=50)],
}


@pytest.mark.parametrize("waiting", BOUND.values(), ids=BOUND)
def test_a_post_bind_plugin_hears_once_of_each_binding(waiting: Sequence[ClusterObject]) -> None:
    heard: list[tuple[str, ...]] = []
    cluster = Cluster(node("n", cpu=20), waiting, plugins=[("postBind", Listener, {"heard": heard})])
    cluster.cycle()
    assert heard == sorted(cluster.bound.items())
    assert len(heard) == sum(isinstance(each, Pod) and each.name != "wide" for each in waiting)


def test_a_post_bind_plugin_hears_nothing_of_a_binding_that_failed() -> None:
    heard: list[tuple[str, ...]] = []
    cluster = Cluster(node("n"), leaf("g", 3), pods("g", 3), plugins=[("postBind", Listener, {"heard": heard})])
    cluster.cycle(fail_bind=["g-1"])
    assert heard == [("g-0", "n"), ("g-2", "n")]


def test_a_post_bind_plugin_is_called_although_another_profile_has_none() -> None:
    heard: list[tuple[str, ...]] = []
    plain, registry = default_config().profiles[0], default_registry()
    registry.register("Listener", Listener)
    points, args = {**plain.points, "postBind": (PluginRef("Listener"),)}, {**plain.args, "Listener": {"heard": heard}}
    profiles = [evolve(plain, points=points, args=args), evolve(plain, scheduler_name="other")]
    core = Scheduler(profiles, registry, feature_gates=default_config().gates)
    core.add(node("n"))
    core.add(pod("a"))
    core.step()
    core.bound("default/a")
    assert heard == [("a", "n")]


def test_binding_is_about_the_pod_alone_even_where_a_placement_chose_its_node() -> None:
    heard: list[tuple[str, ...]] = []
    plugins: list[Asked] = [("reserve", Keeper, {"heard": heard}), ("permit", Guard, {"heard": heard})]
    waiting: list[ClusterObject] = [leaf("g", 1, topology="rack"), *pods("g", 1)]
    cluster = Cluster(node("n", rack="r"), waiting, plugins=plugins)
    report = cluster.cycle(fail_bind=["g-0"])
    assert len(report.pods) == 1
    at_submit = heard[heard.index(("reserve", "pod alone")) :]
    assert at_submit == [("reserve", "pod alone"), ("permit", "pod alone"), ("unreserve", "pod alone")]
    assert ("reserve", "in a placement") in heard


class Bookkeeper(_Noting):
    def reserve(self, state: CycleState, pod: Pod, node_name: str) -> Status | None:
        self._heard.append(("reserve", pod.name))
        return None

    def unreserve(self, state: CycleState, pod: Pod, node_name: str) -> None:
        self._heard.append(("unreserve", pod.name))


def test_a_child_that_fails_unreserves_only_its_own_pods() -> None:
    heard: list[tuple[str, ...]] = []
    children = [leaf("a", 1, "R"), leaf("b", 2, "R"), leaf("c", 1, "R"), *pods("a", 1), *pods("b", 2), *pods("c", 1)]
    Cluster(node("n", cpu=2), inner("R", 2), children, plugins=[("reserve", Bookkeeper, {"heard": heard})]).cycle()
    assert heard[:4] == [("reserve", "a-0"), ("reserve", "b-0"), ("unreserve", "b-0"), ("reserve", "c-0")]


def test_the_filters_of_a_member_see_the_state_of_its_placement() -> None:
    has_placement: list[bool] = []

    class Looks:
        def filter(self, state: CycleState, pod: Pod, node: object) -> None:
            has_placement.append(state.placement is not None)

    engine = Engine(plugins=[Looks])
    engine.apply(node("n"), leaf("g", 2), pods("g", 2))
    engine.step()
    assert has_placement == [True, True]


class Stateful:
    """Notes what each call finds in the cycle state. The accelerators may choose nodes beside it."""

    def __init__(self) -> None:
        self.calls: list[tuple[object, ...]] = []

    def reserve(self, state: CycleState, pod: Pod, node_name: str) -> None:
        self.calls.append((pod.name, node_name, state.placement is None, state.read("Stateful/owner")))
        state.write("Stateful/owner", pod.name)

    def unreserve(self, state: CycleState, pod: Pod, node_name: str) -> None: ...


@pytest.mark.parametrize("topology", ["", "rack"])
def test_each_member_is_reserved_on_trial_and_again_to_bind_with_a_state_of_its_own(topology: str) -> None:
    size, plugin = 12, Stateful()
    engine = Engine(plugins=[plugin])
    engine.apply(node("a", size, rack="1"), node("b", 1, rack="2"), leaf("g", size, topology=topology), pods("g", size))
    engine.step()
    trial, binding = plugin.calls[-2 * size : -size], plugin.calls[-size:]
    placed = [(f"g-{at}", engine.bindings[f"default/g-{at}"]) for at in range(size)]
    assert [call[:3] for call in trial] == [(name, where, False) for name, where in placed]
    assert binding == [(name, where, True, name) for name, where in placed]
