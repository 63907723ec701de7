"""A large running gang is read once when another gang displaces it, or when a pod joins it in its domain."""

import cProfile
from random import Random

import pytest
from attrs import asdict

from gangsched_framework.cycle_state import PodGroupCycleState
from gangsched_framework.testing import FakeHandle
from gangsched_plugins.reclaim.harm import Harm
from gangsched_plugins.reclaim.room import RoomMaker
from gangsched_plugins.topology_placement_generator import TopologyPlacementGenerator
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import gang, node, play, queue
from tests.plugins.reclaim import racks
from tests.plugins.reclaim.borrowers import running, with_groups


def cluster(size, objects, **options):
    names = [f"n{at:03}" for at in range(size)]
    return play([*(node(name, 8) for name in names), queue("a"), queue("b"), *running(objects, *names)], **options)[0]


def reclaims_from_two_gangs(size):
    one, two, new = (gang(name, tenant, size // 2, size // 2, gpu=8) for name, tenant in ("xa", "ya", "zb"))
    return cluster(size, one + two, policy="proportion", plugins=["Reclaim"]), new


def preempts_at_the_limit_of_its_queue(size):
    old = with_groups(gang("old", "a", size, size, gpu=8), disruption_mode="all")
    engine = cluster(size, old, policy="proportion", plugins=["Priority", "DefaultPreemption"])
    return engine, gang("new", "a", size, size, priority=9, gpu=8)


def joins_in_a_rack(size):
    *old, second_last, last = gang("train", "a", size + 2, 2, in_rack=True)
    return cluster(size, [*old, second_last]), [last]


def calls(engine, objects):
    with cProfile.Profile() as profile:
        engine.apply(objects)
        engine.run()
    assert objects[-1].key in engine.bindings
    return sum(each.callcount for each in profile.getstats())


@pytest.mark.quick(every=1)
@pytest.mark.parametrize(
    ("shape", "most"),
    [(reclaims_from_two_gangs, 4.5), (preempts_at_the_limit_of_its_queue, 4.5), (joins_in_a_rack, 1.2)],
)
def test_the_calls_for_four_times_the_pods(shape, most):
    calls(*shape(16))  # the first run also imports modules
    assert calls(*shape(160)) / calls(*shape(40)) < most


@pytest.mark.parametrize("seed", seeds(3, 60))
def test_kept_victims_and_their_costs_equal_fresh_ones(seed, monkeypatch):
    add, cost = RoomMaker._add, Harm.cost

    def fields_of(victims):
        return victims and asdict(victims, recurse=False) | {"pods": sorted(map(id, victims.pods))}

    def fresh_add(maker, victims, running):
        fresh = maker.candidates.add(victims, running, maker.right)
        assert fields_of(add(maker, victims, running)) == fields_of(fresh)
        return fresh

    def fresh_cost(harm, before, after):
        kept = cost(harm, before, after)
        harm._recent_cost.cache_clear()
        assert cost(harm, before, after) == kept
        return kept

    decisions = racks.play(racks.start(seed), racks.draw(seed))
    monkeypatch.setattr(RoomMaker, "_add", fresh_add)
    monkeypatch.setattr(Harm, "cost", fresh_cost)
    assert racks.play(racks.start(seed), racks.draw(seed)) == decisions


@pytest.mark.parametrize("seed", seeds(2, 20))
def test_the_domain_of_running_pods_follows_their_nodes(seed):
    draw, handle = Random(seed), FakeHandle()
    table, kept = handle.snapshot.table, TopologyPlacementGenerator({}, handle)
    group, *pods = running(gang("train", "a", 2, 2, in_rack=True), "x", "y")
    handle.forest.add_group(group)
    for pod in pods:
        handle.forest.add_pod(pod)

    def answer(plugin):
        tree = handle.forest.tree(group.key)
        placements, status = plugin.generate_placements(PodGroupCycleState(), tree, handle.snapshot.placement)
        return [each.name for each in placements], repr(status)

    for _ in range(60):
        changed = node(draw.choice("xy"), 8, draw.choice(("r0", "r1")))
        if table.node(changed.name) is None:
            table.add_node(changed)
        elif draw.random() < 0.2:
            table.remove_node(changed.name)
        else:
            table.update_node(changed)
        table.settle()
        assert answer(kept) == answer(TopologyPlacementGenerator({}, handle))
