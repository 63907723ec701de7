"""A tree that sets a field which the accelerators do not know takes the plain algorithm."""

import pytest

from gangsched import Engine, make_composite_pod_group, make_node, make_pod_group, make_pods
from gangsched.engine.accel.accelerators import Accelerators
from gangsched_framework import group_fields
from gangsched_framework.next_step import NextStep


@pytest.fixture(params=["known", "unknown"])
def is_known(request, monkeypatch):
    """Only the root of each tree below sets ``disruption_mode``, although its child has the topology constraint."""
    if request.param == "unknown":
        monkeypatch.setitem(group_fields._UNKNOWN_DEFAULTS, "disruption_mode", "single")
    return request.param == "known"


def tree(name, size, disruption="all"):
    root = make_composite_pod_group(name).min_group_count(1).disruption(disruption).obj()
    gang = make_pod_group(f"{name}-gang").parent(name).min_count(size).disruption(disruption).topology("rack").obj()
    return [root, gang, *make_pods(size, name).requests(gpu=8).in_group(gang.name).obj()]


def after_run(*objects, policy="fifo"):
    engine = Engine(policy=policy)
    engine.apply(make_node(f"n{at}").label("rack", f"r{at // 2}").capacity(gpu=8, pods=110).obj() for at in range(4))
    engine.apply(objects)
    engine.run_ready()
    return engine


def test_every_field_of_today_is_known():
    """A field that is left out makes its trees slow. If that is meant, expect it here."""
    assert group_fields._UNKNOWN_DEFAULTS == {}


def test_the_memo_gives_way(is_known):
    engine = after_run(tree("a", 3), tree("b", 3), policy="kube")
    assert bool(engine.core.accelerators.memo.hits) == is_known


def test_the_boards_give_way(is_known, monkeypatch):
    answers, best_placement = [], Accelerators.best_placement

    def watched(self, candidates):
        answers.append(best_placement(self, candidates))
        return answers[-1]

    monkeypatch.setattr(Accelerators, "best_placement", watched)
    engine = after_run(tree("a", 2))
    assert len(engine.bindings) == 2
    assert any(answer is not None for answer in answers) == is_known


def test_no_retry_is_skipped(is_known):
    engine = after_run(tree("a", 5))
    engine.apply(make_node("small").capacity(gpu=1, pods=110).obj())
    assert len(engine.run_ready()) == (0 if is_known else 1)


def test_the_next_step_is_unknown(is_known):
    root, _, *pods = objects = tree("a", 3)
    forest = after_run(objects).core.world.forest
    assert (NextStep.of(forest.tree(root.key), pods, forest) is not None) == is_known


def test_a_tree_that_leaves_the_field_at_its_default_stays_fast(is_known):
    engine = after_run(tree("a", 3, "single"), tree("b", 3, "single"), policy="kube")
    assert engine.core.accelerators.memo.hits
