"""A gate hears of a group's deletion, and of the edit of any member of a gang that it holds."""

import pytest

from gangsched import Engine
from gangsched_framework.api import Action, ClusterEvent, ClusterEventWithHint, Resource, unresolvable
from gangsched_framework.objects import EntityKey
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group

NODE = make_node("n").capacity(cpu=8, pods=110).obj()
POLICIES = ["kube", "drf"]


def member(name):
    return make_pod(name).in_group("g")


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize(
    ("first", "resource"),
    [
        (make_pod_group("first").min_count(1).obj(), None),
        (make_pod_group("first").min_count(1).obj(), Resource.POD_GROUP),
        (make_composite_pod_group("first").min_group_count(1).obj(), Resource.COMPOSITE_POD_GROUP),
    ],
    ids=["undeclared", "PodGroup", "CompositePodGroup"],
)
def test_the_deletion_of_a_group_opens_a_gate_at_once(policy, first, resource):
    class AfterFirst:
        def __init__(self, args, handle):
            self.forest = handle.forest

        def pre_enqueue(self, pod):
            return unresolvable("the first job exists") if self.forest.group(first.key) else None

    events = {"events_to_register": lambda _: [ClusterEventWithHint(ClusterEvent(resource, Action.DELETE))]}
    engine = Engine(policy=policy, plugins=[type("AfterFirst", (AfterFirst,), events if resource else {})])
    engine.apply(NODE, first, make_pod_group("g").min_count(1).obj(), member("a").obj())
    engine.run_until("10s")
    assert not engine.bindings
    engine.delete(first)
    engine.run_ready()
    assert (list(engine.bindings), engine.warnings) == (["default/a"], [])


@pytest.mark.parametrize("policy", POLICIES)
def test_an_edit_of_a_member_that_was_never_asked_about_opens_a_gate_at_once(policy):
    class Hold:
        def __init__(self, args, handle):
            self.forest = handle.forest

        def pre_enqueue(self, pod):
            pods = self.forest.pods(EntityKey("podgroup/default/g")).values()
            return unresolvable("it is on hold") if any("hold" in each.labels for each in pods) else None

    engine = Engine(policy=policy, plugins=[Hold])
    engine.apply(NODE, make_pod_group("g").min_count(2).obj(), member("a").obj(), member("b").label("hold", "1").obj())
    engine.run_until("100s")
    assert not engine.bindings
    engine.apply(member("b").obj())
    engine.run_ready()
    assert len(engine.bindings) == 2
