"""``replay --explain`` shows the nodes as the pod met them."""

from datetime import timedelta

import pytest

from gangsched import Engine
from gangsched.cli.views.explain_text import moments_text
from gangsched.replay.playing.explained import Explained
from gangsched_framework.api import unschedulable, wait
from tests.tree_builders import gang, node, pod, tree, with_pods


def moments_of(name, *objects, **options):
    engine, unwatched = (Engine(finish_by_duration=True, **options) for _ in range(2))
    explained = Explained(engine, f"default/{name}")
    for each in (engine, unwatched):
        each.apply(*objects)
        each.run()
    assert dict(engine.bindings) == dict(unwatched.bindings)
    return explained.moments


def totals(moment):
    return {each.node: each.total for each in moment.explanation.nodes if each.feasible}


@pytest.mark.parametrize("scheduler", ["default-scheduler", "volcano"])
def test_a_pod_meets_the_earlier_pods_of_its_gang_and_not_the_later_ones(scheduler):
    objects = [node("n1"), node("n2"), node("n3"), *with_pods(gang("g", 8, 8, 8), scheduler_name=scheduler)]
    (moment,) = moments_of("g-1", objects)
    assert moment.explanation.chosen == moment.explanation.node == "n2"
    assert totals(moment) == dict.fromkeys(["n2", "n3"], totals(moment)["n2"])


def test_the_choice_is_the_one_in_the_placement_that_won():
    nodes = [node("a1", rack="a"), node("b1", rack="b"), node("b2", rack="b"), node("c1", rack="c")]
    (moment,) = moments_of("g-0", nodes, tree("t", 1, gang("g", 8, 8, topology="rack")))
    assert list(totals(moment)) == ["b1", "b2"]
    assert "within b, it goes to b1" in moments_text([moment])
    assert moment.explanation.nodes[-1].message == "node(s) outside the placement b"


def test_plugins_get_the_state_of_the_placement_as_the_earlier_pods_left_it():
    class KeepsOffN2:
        """Decides at a gang's first pod, and keeps that in the placement's state."""

        def filter(self, state, pod, node):
            if state.placement is None:
                return None
            if pod.name == "g-0":
                state.placement.write("KeepsOffN2/closed", "n2")
            return unschedulable("closed") if state.placement.read("KeepsOffN2/closed") == node.name else None

    (moment,) = moments_of("g-1", node("n1"), node("n2"), node("n3"), gang("g", 8, 8), plugins=[KeepsOffN2])
    assert moment.explanation.chosen == moment.explanation.node == "n3"
    assert [each.node for each in moment.explanation.nodes if each.plugin == "KeepsOffN2"] == ["n2"]


def test_a_pod_that_is_rolled_back_is_shown_again_when_it_is_bound():
    busy = pod("busy", 8, 100).node("n1").obj()
    first, last = moments_of("g-0", node("n1"), node("n2"), busy, gang("g", 8, 8))
    assert "it goes to n2, but the cycle does not bind it" in moments_text([first])
    assert list(totals(last)) == ["n1", "n2"]


def test_a_pod_whose_turn_never_came_is_tried_alone():
    assert "tried alone now, it goes to n1" in moments_text(moments_of("g-1", node("n1"), gang("g", 9, 1)))


def test_a_wait_at_permit_keeps_the_choice():
    class WaitsForSecond:
        def __init__(self, args, handle):
            self.handle = handle

        def permit(self, state, pod, node_name):
            for waiting in self.handle.waiting_pods:
                waiting.allow("WaitsForSecond")
            return wait(timedelta(seconds=60)) if pod.name == "a" else None

    moments = moments_of("a", node("n1"), node("n2"), pod("a", 8).obj(), pod("b", 8).obj(), plugins=[WaitsForSecond])
    assert (moments[-1].explanation.node, list(totals(moments[-1]))) == ("n1", ["n1", "n2"])
