"""If a tree fits in no rack, ``why`` blames the child that fails in the best one."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods


def cluster(racks, full="", **options):
    """``racks`` gives each rack's number of nodes. A rack's first letter is its zone."""
    engine = Engine(**options)
    for rack, count in racks.items():
        for name in (f"{rack}-{i}" for i in range(count)):
            engine.apply(make_node(name).capacity(gpu=8, pods=110).label("rack", rack).label("zone", rack[0]).obj())
            if rack in full.split():
                engine.apply(make_pods(1, f"busy-{name}").requests(gpu=8).node(name).obj())
    return engine


def add_replica(engine, name, parent=""):
    """A leader and two workers, which need three nodes of one rack."""
    group = make_composite_pod_group(name).min_group_count(2).topology("rack")
    engine.apply((group.parent(parent) if parent else group).obj())
    for gang, pods in ((f"{name}-leader", 1), (f"{name}-workers", 2)):
        engine.apply(make_pod_group(gang).parent(name).min_count(pods).obj())
        engine.apply(make_pods(pods, gang).in_group(gang).requests(gpu=8).obj())


@pytest.mark.parametrize("options", [{}, {"policy": "drf"}, {"group_scheduling": {"evaluation": "doubleRun"}}])
def test_a_full_first_rack_does_not_take_the_blame_from_the_workers(options):
    engine = cluster({"a": 2, "b": 1, "c": 2}, full="a", **options)
    add_replica(engine, "job")
    assert engine.step().raw["podgroup/default/job-leader"].value == "Unschedulable"
    answer = engine.why("job")
    assert "the best of 3, c, fits 2" in answer.summary
    assert answer.failed_group == "podgroup/default/job-workers"
    assert answer.rolled_back == ("podgroup/default/job-leader",)
    assert "job-workers failed after placing 1 pod." in " ".join(answer.details)


def test_the_best_rack_is_sought_within_the_best_zone():
    engine = cluster({"a1": 2, "b1": 2, "b2": 2, "b3": 2}, full="a1 b1")
    engine.apply(make_composite_pod_group("job").min_group_count(1).topology("zone").obj())
    add_replica(engine, "one", "job")
    engine.run()
    assert engine.why("job").failed_group == "podgroup/default/one-workers"


def test_a_rack_that_a_sibling_fills_is_not_the_best():
    engine = cluster({"a": 3, "b": 2, "c": 2})
    engine.apply(make_composite_pod_group("job").min_group_count(2).obj())
    add_replica(engine, "one", "job")
    add_replica(engine, "two", "job")
    engine.run()
    assert engine.why("job").failed_group == "podgroup/default/two-workers"
