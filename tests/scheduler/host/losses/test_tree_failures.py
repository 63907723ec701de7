"""What a finished child and a failed node do to a tree."""

import pytest

from gangsched_framework.durations import SECOND
from tests.scheduler.host.running import at, kept, places, started, uids
from tests.tree_builders import gang, node, tree


def running(root, middle, **options):
    """A tree of 100 s at 50 s, with a node for each pod. ``a`` and ``b`` have a parent of their own."""
    objects = tree("t", root, tree("ab", middle, gang("a", 8, 8), gang("b", 8)), gang("c", 8), seconds=100)
    return at(started([node(f"n{number}") for number in range(4)], objects, **options), 50)


def survivors(engine, pod):
    before = uids(engine)
    engine.api_server.fail_node(engine.core.node(places(engine)[pod]))
    return kept(engine, before)


@pytest.mark.parametrize("returning", ["all", "none"])
@pytest.mark.parametrize(("root", "middle", "expected"), [(2, 1, ["b-0", "c-0"]), (1, 2, ["c-0"]), (2, 2, [])])
def test_a_failed_node_stops_its_gang_and_the_ancestors_that_fall_below_their_minimum(
    root, middle, expected, returning
):
    assert survivors(running(root, middle, returning=returning), "a-0") == expected


def test_a_tree_that_keeps_its_minimum_keeps_its_progress():
    engine = running(2, 1, returning="all")
    survivors(engine, "a-0")
    engine.run()
    assert (engine.now, places(engine)) == (150 * SECOND, {})  # the second half takes twice as long


@pytest.mark.parametrize("finished", ["pod/b-0", "podgroup/b"])
def test_a_finished_child_counts_when_a_node_fails(finished):
    engine = running(2, 1, returning="all")
    engine.finish(finished)
    assert survivors(engine, "a-0") == ["c-0"]


@pytest.mark.parametrize("child", ["podgroup/c", "podgroup/a", "compositepodgroup/ab"])
def test_a_finished_child_does_not_stall_its_tree_but_a_deleted_one_does(child):
    finished, deleted = running(2, 2), running(2, 2)
    finished.finish(child)
    deleted.delete(child)
    assert not places(at(finished.fork(), 100))
    assert places(at(deleted, 1000))
