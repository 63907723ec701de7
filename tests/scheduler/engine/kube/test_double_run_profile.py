"""One profile may prefer doubleRun, while the trees of the other profiles stay greedy."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.config.turns import has_default_evaluation
from gangsched_framework.objects import Pod
from tests.plugins.queue_sort.elastic import by_job, composite, gang, node, queue, replicas, sorted_by


def engine_with_stand_in(policy=None, **options):
    config = Engine(policy=policy).config
    stand_in = evolve(config.profiles[0], scheduler_name="stand-in", prefers_double_run=True)
    return Engine(evolve(config, profiles=(*config.profiles, stand_in)), **options)


def for_stand_in(objects):
    return [evolve(each, scheduler_name="stand-in") if isinstance(each, Pod) else each for each in objects]


def serving_tree(name):
    """On 4 GPUs, a greedy walk gives all to decode, and then fails for lack of prefill."""
    return [*composite(name, "a", 2), *gang(f"{name}-decode", "a", 4, 1), *gang(f"{name}-prefill", "a", 1, 1)]


def saved_and_loaded(engine, folder):
    engine.save(folder / "checkpoint")
    return Engine.load(folder / "checkpoint")


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize("copy", [lambda engine, _: engine, lambda engine, _: engine.fork(), saved_and_loaded])
def test_only_the_tree_of_that_profile_gets_its_minimums_first(copy, accelerators, tmp_path):
    engine = engine_with_stand_in(accelerators=accelerators)
    engine.apply([node("n0", 4), *serving_tree("a"), *for_stand_in(serving_tree("b"))])
    engine = copy(engine, tmp_path)
    reports = engine.run()
    assert reports[0].entity.name == "a"  # so an equal tree has just failed, and its failure is cached
    assert by_job(engine.bindings, depth=2) == {"b-decode": 3, "b-prefill": 1}


def test_under_a_fair_sort_its_trees_take_turns():
    engine = engine_with_stand_in("drf")
    engine.apply([node("n0", 8), queue("a"), queue("b"), *for_stand_in(replicas("a", "a", 4)), *replicas("b", "b", 4)])
    engine.run()
    assert by_job(engine.bindings) == {"a": 4, "b": 4}


@pytest.mark.parametrize(
    "options, expected",
    [
        ({}, True),
        (dict(policy="drf"), True),
        (dict(group_scheduling={"evaluation": "greedy"}), False),
        (dict(config={**sorted_by("DRF"), "groupScheduling": {"evaluation": "turns"}}), False),
    ],
)
def test_an_evaluation_that_the_user_sets_is_told_from_the_same_default(options, expected):
    assert has_default_evaluation(Engine(**options).config) is expected
