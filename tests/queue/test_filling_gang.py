"""A gang that fills up takes a shortcut past the event of each arrival. The shortcut changes no decision."""

import pytest

from gangsched import Engine, make_node, make_pod_group, make_pods
from gangsched_framework.api import Action, ClusterEvent, ClusterEventWithHint, Hint, Resource, unresolvable
from gangsched_queue.wakeup.wake import Waker

ARRIVAL = ClusterEvent(Resource.UNSCHEDULED_POD, Action.ADD)


@pytest.mark.parametrize("accelerators, events", [(True, 0), (False, 2)])
def test_without_accelerators_each_later_arrival_is_an_event(monkeypatch, accelerators, events):
    sent, member_added = [], Waker.member_added
    monkeypatch.setattr(Waker, "member_added", lambda *arguments: sent.append(1) or member_added(*arguments))
    engine = Engine(accelerators=accelerators)
    engine.apply(make_node("n").capacity(gpu=8).obj(), make_pod_group("g").min_count(3).obj())

    engine.apply(make_pods(3, "g").in_group("g").obj())
    assert len(sent) == events
    engine.run_ready()
    assert len(engine.bindings) == 3


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize("hint, bound", [(Hint.QUEUE, 2), (Hint.SKIP, 0)])
def test_the_hint_of_a_users_gate_decides_whether_an_arrival_wakes_its_gang(accelerators, hint, bound):
    class Gate:
        is_open = False

        def pre_enqueue(self, pod):
            return None if self.is_open else unresolvable("closed")

        def events_to_register(self):
            return [ClusterEventWithHint(ARRIVAL, lambda pod, old, new: hint, within_tree=True)]

    gate = Gate()
    engine = Engine(plugins=[gate], accelerators=accelerators)
    first, second = make_pods(2, "g").in_group("g").obj()
    engine.apply(make_node("n").capacity(gpu=8).obj(), make_pod_group("g").min_count(1).obj(), first)

    gate.is_open = True
    engine.apply(second)
    engine.run_ready()
    assert len(engine.bindings) == bound
