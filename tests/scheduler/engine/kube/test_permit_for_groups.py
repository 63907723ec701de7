"""Permit with gangs and trees, in copies of the engine and under the replay's check."""

import pickle
import threading
from dataclasses import dataclass
from datetime import timedelta

import numpy as np
import pytest

from gangsched import Engine, replay_trace
from gangsched_framework.api import unschedulable, wait
from gangsched_framework.state.hierarchy import Forest
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods
from tests.plugins.ported import gang, node

NODE = make_node("n1").capacity(gpu=8, pods=1000).obj()


@dataclass
class Seats:
    count: int


class Waits:
    timeout = timedelta(seconds=30)

    def permit(self, state, pod, node_name):
        return wait(self.timeout)


class KeepsState(Waits):
    def pre_filter(self, state, pod, nodes):
        state.write("PreFilterPlain", {"seats": 2})
        state.write("Object/filter", Seats(3))
        state.write("PreScoreLock", threading.Lock())
        state.write("PreFilterNodes", list(nodes))
        return None, None


def saved(engine, folder):
    engine.save(folder / "engine")
    return Engine.load(folder / "engine", plugins=[KeepsState])


@pytest.mark.parametrize(
    ("copy", "seats"),
    [
        (lambda engine, _: engine.fork().fork(), Seats(3)),
        (lambda engine, _: pickle.loads(pickle.dumps(engine)), Seats(3)),
        (saved, None),
    ],
    ids=["fork", "pickle", "checkpoint"],
)
def test_a_copy_keeps_what_it_can_of_a_waiting_pods_state(copy, seats, tmp_path):
    engine = Engine(plugins=[KeepsState], tracing=True)
    engine.apply(NODE, make_pod_group("g").min_count(1).obj(), make_pod("p").requests(gpu=1).in_group("g").obj())
    engine.run_ready()
    (old,), (new,) = ([each.outcome.state for each in e.core.waiting_pods] for e in (engine, copy(engine, tmp_path)))
    old.read("PreFilterPlain").clear()
    assert (new.read("PreFilterPlain"), new.read("Object/filter")) == ({"seats": 2}, seats)
    assert new.read("PreScoreLock") is new.read("PreFilterNodeResourcesFit") is None


@pytest.mark.parametrize("timeout", [timedelta(seconds=-1), np.timedelta64(-1, "s")])
def test_a_negative_timeout_expires_at_once(timeout):
    engine = Engine(plugins=[type("Late", (Waits,), {"timeout": timeout})])
    engine.apply(NODE, make_pod("p").obj())
    engine.run_ready()
    assert "timeout after waiting 0s at plugin Late" in engine.core.pod("default/p").condition("PodScheduled").message


class ThirdReleases:
    def __init__(self, args, handle):
        self.handle = handle

    def permit(self, state, pod, node_name):
        if pod.name != "g-2":
            return wait(timedelta(minutes=5))
        for each in self.handle.waiting_pods:
            each.allow("ThirdReleases")
        return None


class RejectsOne(ThirdReleases):
    def permit(self, state, pod, node_name):
        return unschedulable("not yet") if pod.name == "g-1" and not self.handle.clock.time else None


@pytest.mark.parametrize("plugin", [ThirdReleases, RejectsOne])
def test_the_check_lets_permit_decide_for_each_member(plugin):
    group, *pods = gang("g", 3, 1)
    group["spec"]["minMember"] = 2
    events = [*({"t": 0, "add": each} for each in (node("n"), group, *pods[:2])), {"t": 10, "add": pods[2]}]
    run = replay_trace([{"gangsched_trace": 1}, *events], plugins=[plugin], quiet=True, check=True)
    assert len(run.bindings) == 3


def test_a_tree_is_marked_when_its_own_last_wait_ends():
    engine = Engine(plugins=[Waits])
    engine.apply(NODE, make_composite_pod_group("root").min_group_count(1).obj(), make_pod_group("other").obj())
    engine.apply(make_pod_group(name).parent("root").min_count(1).obj() for name in "ab")
    engine.apply(make_pod(name).in_group(name).obj() for name in ("a", "b", "other"))
    engine.run_ready()
    for name, marked in (("a", []), ("b", ["a", "b", "root"])):
        next(each for each in engine.core.waiting_pods if each.pod.name == name).allow("Waits")
        engine.run_ready()
        assert sorted(group.name for group in engine.cluster.groups.values() if group.conditions) == marked


def test_a_cycle_does_not_visit_the_waiting_pods_of_other_gangs(monkeypatch):
    calls, root = [], Forest.root
    monkeypatch.setattr(Forest, "root", lambda forest, key: calls.append(key) or root(forest, key))

    def lookups(gangs):
        calls.clear()
        engine = Engine(plugins=[Waits])
        engine.apply(NODE)
        for name in map("g{}".format, range(gangs)):
            engine.apply(make_pod_group(name).min_count(2).obj(), make_pods(2, name).in_group(name).obj())
        engine.run_ready()
        for waiting in engine.core.waiting_pods:
            waiting.allow("Waits")
        engine.run_ready()
        assert len(engine.bindings) == 2 * gangs
        return len(calls)

    assert lookups(50) <= 11 * lookups(5)
