"""A head that Kueue passes over as a waiting borrower would have failed, and left nothing for the next cycle."""

from random import Random

import pytest
from attrs import evolve

from benchmarks.switches import OFF
from gangsched.documents.kueue_configuration import KueueConfig
from gangsched.host.kueue.flavors import Assigner
from gangsched.host.kueue.workload import PodSet, Workload
from gangsched.manifests.kueue.objects import Flavor
from gangsched_framework.testing import make_pod
from tests.budget import seeds, steps
from tests.properties.test_fair_victims import FLAVORS, RESOURCES, full_tree
from tests.properties.test_single_searches import story


def head(draw):
    requests = {name: draw.choice([0, 1, 1, 2]) for name in RESOURCES}
    pods = dict.fromkeys(map(str, range(draw.randint(1, 3))), False)
    pod_set = PodSet("main", make_pod("p").obj().spec, requests, pods=pods)
    return Workload("head", "", 99, 99, priority=draw.randrange(3), min_count=draw.choice([0, 1]), pod_sets=[pod_set])


def test_the_full_judgement_fails_too():
    assigner = Assigner({name: Flavor(name, {}, (), ()) for name in FLAVORS}, KueueConfig(), oracle=False)
    draw, passed_over = Random(1), 0
    for queue in (each for _ in range(steps(75, 150)) for each in full_tree(draw)):
        queue.spec = evolve(queue.spec, preempts_while_borrowing=draw.random() < 0.2)
        for workload in (head(draw) for _ in range(4)):
            if assigner.must_wait_to_borrow(workload, queue):
                entry = assigner.judge(workload, queue, {})
                assert not entry.succeeds
                assert not entry.progress
                passed_over += 1
    assert passed_over > 100


@pytest.mark.parametrize("seed", seeds(4, 200))
def test_kueue_admits_and_evicts_the_same_without_it(seed):
    fast = story(2 * seed)  # an odd seed turns fair sharing on
    with OFF["waiting borrowers"]():
        assert story(2 * seed) == fast
