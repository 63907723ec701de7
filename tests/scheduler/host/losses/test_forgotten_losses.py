"""The engine keeps only the latest lost pods of deleted groups."""

import pytest

from gangsched import make_pod
from gangsched.host.losses import eviction_effects
from gangsched_framework.errors import GangschedError
from tests.scheduler.built_gangs import engine_with, gang, pods, submit, with_copies


@pytest.fixture
def keeps_two(monkeypatch):
    monkeypatch.setattr(eviction_effects, "MOST_OF_DELETED_GROUPS", 2)


def run_and_fail(engine, name, size=2):
    submit(engine, *gang(name, size))
    engine.fail(name)


def remembered(engine):
    return {holder.removeprefix("Pod/default/") for holder in engine.api_server.eviction_effects.removals}


def test_a_thousand_lost_pods_outlast_their_groups():
    engine = engine_with(gpus=1000)
    for name, size in (("old", 1), ("new", 1000)):
        run_and_fail(engine, name, size)
        engine.delete(name)
    assert len(remembered(engine)) == 1000
    assert engine.why("new-0").happened.cause == "exit"
    with pytest.raises(GangschedError, match="is not known"):
        engine.why("old-0")


def test_copies_also_forget_in_the_order_of_the_deletions(keeps_two, tmp_path):
    engine = engine_with()
    for name in "abc":
        run_and_fail(engine, name, size=1)
    engine.delete("b")
    engine.delete("a")
    for each in with_copies(engine, tmp_path):
        each.delete("c")
        assert remembered(each) == {"a-0", "c-0"}


def test_lone_pods_and_those_of_existing_groups_stay(keeps_two, tmp_path):
    engine = engine_with()
    run_and_fail(engine, "kept")
    run_and_fail(engine, "a")
    engine.delete("a")
    submit(engine, make_pod("lone").obj(), make_pod("a-0").obj())
    engine.fail("lone")
    engine.fail("a-0")  # a lone pod now has this name
    for each in with_copies(engine, tmp_path):
        run_and_fail(each, "b")
        each.delete("b")
        assert remembered(each) == {"lone", "a-0", "kept-0", "kept-1", "b-0", "b-1"}
        assert each.why("lone").happened.cause == "exit"


def test_a_victim_is_forgotten_only_after_it_has_left(keeps_two):
    effects = engine_with().api_server.eviction_effects
    removal = eviction_effects.Removal(0, "n0", eviction_effects.EVICTION_API, is_suspended=False, group_size=3)
    for pod in pods("a", 0, 1, 2):
        effects.note_removal(f"Pod/{pod.key}", pod.key, removal)
    effects.forget_oldest(existing={"default/a-0"})
    assert "Pod/default/a-0" in effects.removals
    effects.forget_oldest(existing=())
    assert "Pod/default/a-0" not in effects.removals
