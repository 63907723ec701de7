"""CapacityScheduling reclaims a quota's min for the part of an elastic job that stays within it."""

import pytest

from gangsched_framework.resources import Resources
from gangsched_framework.testing import make_composite_pod_group, make_pod_group, make_pods
from tests.plugins.ported import CAPACITY, HELM, bound, engine_of, evicted, node, play, pod, quota


def lent(owners_min):
    """Six full nodes. The borrower has no guarantee, so only the owner's min bounds the evictions."""
    quotas = [quota("a", owners_min), quota("b", 0), quota("idle", 48 - owners_min)]
    return [*quotas, *(node(f"n{at}") for at in range(6)), *(pod(f"b/old{at}", 8, on=f"n{at}") for at in range(6))]


def leaf(name, minimum, size, parent=None):
    group = make_pod_group(name, "a").min_count(minimum)
    return [
        (group.parent(parent) if parent else group).obj(),
        *make_pods(size, name, "a").requests(gpu=8).in_group(name).obj(),
    ]


def tree(minimum):
    root = make_composite_pod_group("root", "a").min_group_count(minimum).obj()
    return [root, *(each for name in "xyz" for each in leaf(name, 2, 2, "root"))]


@pytest.mark.parametrize("oracle", [False, True])
@pytest.mark.parametrize("shape", [CAPACITY, HELM], ids=["manifest", "helm"])
@pytest.mark.parametrize(
    ("job", "owners_min", "pods"),
    [
        (leaf("g", 2, 5), 16, 2),
        (leaf("g", 2, 5), 24, 3),
        (leaf("g", 3, 5), 16, 0),
        (leaf("g", 3, 3), 16, 0),
        (tree(1), 16, 2),
        (tree(1), 24, 2),  # half a child cannot run, so nothing is evicted for it
        (tree(1), 32, 4),
        (tree(2), 24, 0),
    ],
)
def test_a_job_reclaims_what_it_can_use_of_its_min(job, owners_min, pods, shape, oracle):
    engine = engine_of(shape, lent(owners_min), job, oracle=oracle)
    assert (len(bound(engine)), len(evicted(engine))) == (pods, pods)


def test_a_running_gang_grows_with_its_min():
    engine = engine_of(CAPACITY, lent(16), leaf("g", 2, 5), [quota("a", 32), quota("idle", 16)])
    assert (len(bound(engine)), len(evicted(engine))) == (4, 4)


def test_a_running_gang_reclaims_fewer_pods_than_its_minimum():
    engine = engine_of(CAPACITY, lent(16), leaf("g", 2, 5), [quota("a", 24), quota("idle", 24)])
    assert (len(bound(engine)), len(evicted(engine))) == (3, 3)


def test_an_elastic_gang_still_borrows_free_nodes():
    engine = engine_of(CAPACITY, lent(16), leaf("g", 2, 5))
    engine.delete([each for each in engine.cluster.pods.values() if each.namespace == "b"])
    play(engine, [])
    assert len(bound(engine)) == 5


def test_the_work_for_a_pod_does_not_grow_with_the_quotas(monkeypatch):
    sums, plus = [], Resources.plus
    monkeypatch.setattr(Resources, "plus", lambda *arguments: sums.append(1) or plus(*arguments))

    def sums_for_a_pod(quotas):
        engine = engine_of(CAPACITY, [node("n"), *(quota(f"t{at}", 4) for at in range(quotas)), pod("t0/first", 1)])
        sums.clear()
        play(engine, pod("t0/second", 1))
        assert bound(engine) == ["first", "second"]
        return len(sums)

    assert sums_for_a_pod(40) == sums_for_a_pod(2)
