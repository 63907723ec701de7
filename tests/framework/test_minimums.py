"""The ways in which a job could reach its minimum."""

from itertools import combinations
from random import Random

import pytest

from gangsched_framework.gpus import GPU
from gangsched_framework.minimums import MOST_WAYS, Minimum, ways_to
from gangsched_framework.testing import make_composite_pod_group
from tests.tree_builders import gang

ROOT = make_composite_pod_group("root").obj()


def leaf(missing, *gpus):
    group, *pods = gang("leaf", *gpus)
    return Minimum.of_leaf(group, pods, missing)


def gpus_of(way):
    return tuple(sorted(pod.spec.requests.requested.get(GPU) for pod in way.pods))


@pytest.mark.parametrize("seed", range(40))
def test_the_ways_are_the_distinct_subsets_and_the_smallest_is_first(seed):
    random = Random(seed)
    children = [random.choices([1, 2, 8], k=random.randint(1, 2)) for _ in range(random.randint(1, 6))]
    count = random.randint(1, len(children))
    ways = ways_to(Minimum(ROOT, count, tuple(leaf(len(gpus), *gpus) for gpus in children)))
    subsets = {tuple(sorted(each for gpus in chosen for each in gpus)) for chosen in combinations(children, count)}
    assert ways.are_all
    assert sorted(map(gpus_of, ways.found)) == sorted(subsets)
    assert [sum(gpus_of(way)) for way in ways.found] == sorted(map(sum, subsets))


def test_a_running_child_lacks_nothing_and_one_with_too_few_pods_is_no_way():
    ways = ways_to(Minimum(ROOT, 2, (leaf(0, 4), leaf(2, 1), leaf(1, 8, 2))))
    assert list(map(gpus_of, ways.found)) == [(2,), (8,)]


def test_equal_replicas_are_one_way():
    ways = ways_to(Minimum(ROOT, 50, tuple(leaf(2, 2, 4) for _ in range(100))))
    assert (len(ways.found), ways.are_all) == (1, True)


def test_a_wide_tree_is_cut_short_and_still_gives_its_smallest_possible_way():
    wide = Minimum(ROOT, 30, tuple(leaf(1, gpus) for gpus in range(60, 0, -1)))
    ways = ways_to(Minimum(ROOT, 1, (wide,)), lambda _, way: 1 not in gpus_of(way))
    assert (len(ways.found), ways.are_all) == (MOST_WAYS, False)
    assert gpus_of(ways.found[0]) == tuple(range(2, 32))


def test_children_that_are_possible_only_apart_are_no_way():
    minimum = Minimum(ROOT, 2, (leaf(1, 4), leaf(1, 4), leaf(1, 8)))
    assert list(map(gpus_of, ways_to(minimum, lambda _, way: sum(gpus_of(way)) <= 8).found)) == [(4, 4)]
