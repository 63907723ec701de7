"""A gang starts after the pod that held it at its gate has left."""

import pytest

from gangsched import Engine, make_composite_pod_group, make_node, make_pod, make_pod_group
from gangsched_framework.durations import SECOND


def member(name, group="train"):
    return make_pod(name).requests(gpu=1).in_group(group)


def held_at_gate(*objects, **options):
    engine = Engine(**options)
    engine.apply(make_node("n").capacity(gpu=8).obj(), *objects)
    engine.run_until("10s")
    assert not engine.bindings
    return engine


def gang(gated, minimum=2):
    pods = [(member(name).gate("hold") if name in gated else member(name)).obj() for name in "abc"]
    return [make_pod_group("train").min_count(minimum).obj(), *pods]


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize(("policy", "start"), [("kube", 330), ("drf", 10)])
def test_it_starts_at_the_periodic_flush_or_under_on_release_at_once(tmp_path, policy, start, accelerators):
    engine = held_at_gate(gang(gated="a"), policy=policy, accelerators=accelerators)
    engine.delete("pod/a")
    engine.save(tmp_path / "saved.json")
    for each in (engine.fork(), Engine.load(tmp_path / "saved.json"), engine):
        each.run()
        assert (sorted(each.bindings), each.now) == (["default/b", "default/c"], start * SECOND)


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("policy", ["kube", "drf"])
@pytest.mark.parametrize(("gated", "minimum"), [("ab", 2), ("a", 3), ("", 4)])
def test_a_run_waits_for_no_flush_if_a_second_gate_or_the_minimum_still_holds_it(policy, gated, minimum):
    engine = held_at_gate(gang(gated, minimum), policy=policy)
    engine.delete("pod/a")
    engine.run()
    assert (engine.bindings, engine.now) == ({}, 10 * SECOND)
    engine.core._check()


def test_a_gang_below_its_minimum_starts_at_once_when_it_is_filled_after_a_deletion():
    engine = held_at_gate(gang(gated="", minimum=4))
    engine.delete("pod/a")
    engine.run()
    engine.apply(member("d").obj(), member("e").obj())
    engine.run()
    assert (len(engine.bindings), engine.now) == (4, 10 * SECOND)


@pytest.mark.parametrize("policy", ["kube", "drf"])
def test_a_tree_starts_without_the_deleted_child_whose_pod_was_gated(policy):
    root = make_composite_pod_group("tree").min_group_count(1).obj()
    children = [make_pod_group(name).min_count(1).parent("tree").obj() for name in "ab"]
    engine = held_at_gate(root, children, member("a", "a").gate("hold").obj(), member("b", "b").obj(), policy=policy)
    engine.delete(children[0])
    engine.run()
    assert list(engine.bindings) == ["default/b"]
