"""For a gang that needs one rack, ``why`` offers to uncordon few nodes, all in one rack."""

import random

import pytest

from gangsched import Engine, make_composite_pod_group, make_node, make_pod_group, make_pods


def racks(**states):
    """Return an engine with nodes of one GPU. In a rack's text, ``x`` is a cordoned node and ``.`` an open one."""
    engine = Engine()
    for rack, nodes in states.items():
        for at, state in enumerate(nodes):
            node = make_node(f"{rack}{at}").label("rack", rack).capacity(gpu=1, pods=110)
            engine.apply((node.unschedulable() if state == "x" else node).obj())
    return engine


def pods(count, group):
    return make_pods(count, group).requests(gpu=1).in_group(group).obj()


def bound_pod(group, node):
    return make_pods(1, f"on-{node}").requests(gpu=1).in_group(group).node(node).obj()


def in_rack(name, size):
    return make_pod_group(name).min_count(size).topology("rack")


def followed(engine, name="train"):
    """Apply the only uncordon, check that it binds every pod, and return it."""
    engine.run()
    (remedy,) = [each for each in engine.why(name).remedies if each.kind == "uncordon"]
    remedy.apply(engine)
    engine.run()
    assert {job.state for job in engine.cluster.jobs.values()} == {"running"}
    return remedy


@pytest.mark.parametrize(("cause", "first_rack"), [("topology", "..xx"), ("constraint", "xxxxx")])
def test_the_rack_that_needs_the_fewest_nodes_is_named(cause, first_rack):
    engine = racks(a=first_rack, b="...x")
    engine.apply(in_rack("train", 4).obj(), pods(4, "train"))
    assert engine.why("train").cause == cause
    assert followed(engine).text == "uncordon b3"


def test_a_gang_with_bound_pods_stays_in_their_rack():
    engine = racks(a="xxxx", b="xxxx", c="xxxx", d="xxxx", e=".x")
    engine.apply(in_rack("train", 2).obj(), bound_pod("train", "e0"), pods(1, "train"))
    assert followed(engine).text == "uncordon e1"


def test_an_optional_child_need_not_join_its_sibling():
    engine = racks(a=".x", b="..x", c=".")
    engine.apply(make_composite_pod_group("serve").min_group_count(1).obj())
    engine.apply(in_rack("first", 1).parent("serve").obj(), bound_pod("first", "a0"))
    engine.apply(in_rack("second", 3).parent("serve").obj(), pods(3, "second"))
    assert followed(engine, "serve").text == "uncordon b2"


def test_the_key_may_be_on_the_root():
    engine = racks(a="..x", b="...x")
    engine.apply(make_composite_pod_group("serve").min_group_count(2).topology("rack").obj())
    for name in ("first", "second"):
        engine.apply(make_pod_group(name).parent("serve").min_count(2).obj(), pods(2, name))
    assert followed(engine, "serve").text == "uncordon b3"


def test_children_that_need_a_rack_each_get_nodes_of_both():
    engine = racks(a="xx", b="xx")
    engine.apply(make_composite_pod_group("serve").min_group_count(2).obj())
    for name in ("first", "second"):
        engine.apply(in_rack(name, 2).parent("serve").obj(), pods(2, name))
    assert followed(engine, "serve").count == 4


@pytest.mark.parametrize("seed", range(8))
def test_no_smaller_uncordon_would_start_a_gang_of_equal_pods(seed):
    dice = random.Random(seed)
    states = {rack: "." * dice.randint(0, 3) + "x" * dice.randint(0, 4) for rack in "bcdef"}
    states["a"] = "xxxxx"
    engine = racks(**states)
    engine.apply(in_rack("train", 4).obj(), pods(4, "train"))
    assert followed(engine).count == min(4 - nodes.count(".") for nodes in states.values() if len(nodes) >= 4)
