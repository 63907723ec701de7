"""``why`` names ``Proportion.borrow`` exactly where that argument would place more of the job."""

import re

import pytest
from attrs import evolve

from gangsched import make_pod
from tests.plugins.queue_sort.elastic import by_job, gang, node, play, queue, replicas

ELSEWHERE = make_pod("old").requests(gpu=4).node("n2").obj()
RIVAL = [node("n0", 4), node("n1", 4, "r1"), node("n2", 4, "r2"), ELSEWHERE, queue("b", 9), *gang("b", "b", 13, 13)]
"""Queue b deserves more than the 8 free GPUs, so no other queue gets a loan."""
GANG = gang("a", "a", 6, 6)
SCENES = {
    "gang": ([queue("a"), *GANG], True),
    "tree": ([queue("a"), *replicas("a", "a", 2, size=5)], True),
    "growth": ([queue("a"), *replicas("a", "a", 6)], True),
    "capability": ([queue("a", capability=5), *GANG], False),
    "guarantee": ([queue("a"), queue("c", guarantee=7), *GANG], False),
    "closed": ([evolve(queue("a"), state="Closed"), *GANG], False),
    "no queue": (GANG, False),
    "too large": ([queue("a"), *gang("a", "a", 9, 9)], False),
    "no rack": ([queue("a"), *gang("a", "a", 6, 6, in_rack=True)], False),
}


@pytest.mark.parametrize("scene", SCENES)
def test_the_argument_is_named_if_it_helps(scene):
    objects, helps = SCENES[scene]
    strict, _ = play([*RIVAL, *objects], policy="proportion")
    advised = re.findall(r"--plugin-arg (\S+=true)", str(strict.why("a")))
    assert advised == ["Proportion.borrow=true"] * helps
    borrowing, _ = play([*RIVAL, *objects], policy="proportion", plugin_args="Proportion.borrow=true")
    assert (by_job(borrowing.bindings)["a"] > by_job(strict.bindings)["a"]) == helps
    assert "Proportion.borrow" not in str(borrowing.why("a"))
