"""A nomination holds against everyone under Reclaim, so no pod may keep one whose room its own job has used."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.testing import make_pod
from tests.plugins.queue_sort.elastic import composite, gang, node, queue
from tests.plugins.reclaim.borrowers import single


def on_node(objects, count):
    group, *pods = objects
    return [group, *(evolve(pod, node_name="n") for pod in pods[:count]), *pods[count:]]


def nomination_after_a_cycle(*others):
    """A tree has room for one more pod. That of its first child takes it, although the second's is nominated."""
    nominee = make_pod("job-b-1").requests(gpu=1).in_group("job-b").nominated("n").obj()
    engine = Engine(policy="drf", plugins=["Reclaim"], on_warning=lambda _: None)
    engine.apply(node("n", 4), queue("a"), *others, composite("job", "a", 2))
    engine.apply(on_node(gang("job-a", "a", 2, 1), 1), on_node(gang("job-b", "a", 1, 1), 1), nominee)
    engine.step()
    assert engine.cluster.pods["default/job-a-1"].node_name == "n"
    return engine.cluster.pods["default/job-b-1"].status.nominated_node_name


@pytest.mark.parametrize("is_terminating, expected", [(False, ""), (True, "n")])
def test_a_pod_whose_room_a_sibling_takes_keeps_its_nomination_only_for_a_victim(is_terminating, expected):
    other = single("other", "a", on="n")
    other = other.terminating() if is_terminating else other
    assert nomination_after_a_cycle(other.obj()) == expected
