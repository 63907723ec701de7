"""A tree's remedies touch the child that failed."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods


def remedy(kind, racks, gangs):
    """``racks`` gives the nodes of each rack, and ``gangs`` the pods of each child. A pod fills a node."""
    engine = Engine()
    for rack, size in enumerate(racks):
        engine.apply(
            make_node(f"n{rack}-{i}").label("rack", f"r{rack}").capacity(gpu=8, pods=9).obj() for i in range(size)
        )
    engine.apply(make_composite_pod_group("app").min_group_count(len(gangs)).obj())
    for name, pods in gangs.items():
        engine.apply(make_pod_group(name).parent("app").min_count(pods).topology("rack").obj())
        engine.apply(make_pods(pods, name).requests(gpu=8).in_group(name).obj())
    engine.run()
    return next(each for each in engine.why("app").remedies if each.kind == kind)


@pytest.mark.parametrize(
    ("gangs", "freed"), [({"a": 2, "b": 3, "c": 1}, "b"), ({"a": 1, "b": 3, "c": 3}, "b, c")], ids=["one", "two"]
)
def test_only_the_children_that_fit_no_rack_lose_their_constraint(gangs, freed):
    assert remedy("remove-topology", [2, 2, 2, 2], gangs).text == f"remove the topology constraint rack from {freed}"


@pytest.mark.quick(only=["racks0-gangs0-r1"])
@pytest.mark.parametrize(
    ("racks", "gangs", "rack"),
    [
        ([3, 3], {"a": 3, "b": 4}, "r1"),
        ([3, 3, 3, 3, 3, 1], {"a": 3, "b": 3, "c": 3, "d": 3, "e": 4}, "r4"),
        ([2, 2, 2, 2, 1], {"a": 2, "b": 2, "c": 2, "d": 2, "e": 2}, "r4"),
    ],
)
def test_the_fewest_nodes_go_to_a_named_rack_that_no_sibling_takes(racks, gangs, rack):
    added = remedy("add-nodes", racks, gangs)
    assert (added.count, added.text.rpartition(" to ")[2]) == (1, f"rack {rack}")
    assert {node.labels["rack"] for node in added.change.add} == {rack}


def test_racks_of_equal_room_are_tried_in_each_zone():
    engine = Engine()
    for rack, size in enumerate([1, 4, 2, 3, 2, 1]):
        nodes = (
            make_node(f"n{rack}-{i}").label("rack", f"r{rack}").label("zone", f"z{rack // 2}") for i in range(size)
        )
        engine.apply(node.capacity(gpu=8, pods=9).obj() for node in nodes)
    engine.apply(make_composite_pod_group("app").min_group_count(2).obj())
    engine.apply(make_composite_pod_group("pair").parent("app").min_group_count(2).topology("zone").obj())
    for name, parent, pods in (("a", "app", 3), ("b", "pair", 4), ("c", "pair", 3)):
        engine.apply(make_pod_group(name).parent(parent).min_count(pods).topology("rack").obj())
        engine.apply(make_pods(pods, name).requests(gpu=8).in_group(name).obj())
    engine.run()
    added = next(each for each in engine.why("app").remedies if each.kind == "add-nodes")
    assert [node.labels["rack"] for node in added.change.add] == ["r2", "r2"]
