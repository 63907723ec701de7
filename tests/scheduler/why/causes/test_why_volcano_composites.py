"""Volcano ignores a CompositePodGroup, so ``why`` answers for the PodGroups below it."""

from gangsched import Engine
from tests.scheduler.replay.traces import composite, group, node, pod


def test_the_groups_below_a_composite_are_jobs_of_their_own():
    engine = Engine()
    engine.apply(composite("root", 1), group("a", 1, "root"), group("empty", 1, "root"), node("n", "1"))
    engine.apply(pod("p", "2", "a", schedulerName="volcano"))

    assert [answer.job for answer in engine.why()] == ["podgroup/default/a", "podgroup/default/empty"]
    of_root, of_child = engine.why("root"), engine.why("a")
    assert (of_root.state, of_root.summary) == ("waiting", of_child.summary)
