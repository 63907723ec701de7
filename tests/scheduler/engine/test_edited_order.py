"""A gang that is edited while it waits in activeQ takes the place that its new sort key gives it."""

import pytest

from gangsched import Engine, make_node, make_pod_group, make_pods

NODE = make_node("n").capacity(gpu=8, pods=110).obj()


def gang(name, *, priority=0, rank=5):
    pods = make_pods(2, name).requests(gpu=4).in_group(name).priority(priority).annotation("rank", str(rank))
    return [make_pod_group(name).min_count(2).priority(priority).obj(), *pods.obj()]


class ByRank:
    name = "ByRank"

    def sort_key(self, job):
        return (min(int(pod.annotations["rank"]) for pod in job.pods),)


def assert_only_b_has_started(engine):
    engine.run()
    assert sorted(engine.bindings) == ["default/b-0", "default/b-1"]
    assert not engine.evicted


@pytest.mark.parametrize("plugins", [[], ["Priority", "DRF"]])
@pytest.mark.parametrize("name, priority", [("b", 100), ("a", -100)])
def test_a_new_priority_moves_a_gang(plugins, name, priority):
    engine = Engine(plugins=plugins)
    engine.apply(NODE, gang("a"), gang("b"))
    engine.apply(gang(name, priority=priority))
    assert_only_b_has_started(engine)


def test_an_edit_of_one_member_moves_a_gang():
    engine = Engine(plugins=[ByRank])
    engine.apply(NODE, gang("a"), gang("b"))
    engine.apply(gang("b", rank=1)[-1])
    assert_only_b_has_started(engine)


def test_an_edit_that_the_sort_does_not_read_moves_nothing():
    engine = Engine()
    engine.apply(NODE, gang("b"))
    engine.advance("1s")
    engine.apply(gang("a"), gang("b", rank=9))
    assert_only_b_has_started(engine)


def test_reconfigure_sorts_the_waiting_gangs_again():
    engine = Engine(plugins=["ArrivalSort"])
    engine.apply(NODE, gang("a"), gang("b", priority=100))
    engine.reconfigure(Engine().config)
    assert_only_b_has_started(engine)
