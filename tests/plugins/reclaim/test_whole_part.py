"""A job evicts at once for its whole part of its queue's share, and leaves the queue's other jobs theirs."""

import pytest

from tests.plugins.queue_sort.elastic import by_job, composite, gang, node, queue, replicas, victims
from tests.plugins.reclaim.borrowers import POLICIES, owned, reclaim, single, stop_slowly

SECOND = 10**9
CLUSTER = [*(node(f"n{n}", 8) for n in range(4)), queue("a"), queue("b")]


def after_one_grace_period(borrowers, *jobs, **options):
    engine, _ = reclaim([*CLUSTER, *owned(borrowers)], **options)
    stop_slowly(engine)
    engine.run_until(0, lambda: engine.apply(*jobs))
    engine.run_until(31 * SECOND)
    return by_job(engine.bindings)


@pytest.mark.quick(only=["gang-proportion"])
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("job", [gang("new", "b", 32, 1), replicas("new", "b", 16)], ids=["gang", "tree"])
def test_an_elastic_job_has_its_share_after_one_grace_period(job, policy):
    assert after_one_grace_period(gang("old", "a", 32, 1), job, policy=policy) == {"old": 16, "new": 16}


def test_pods_without_a_group_go_together_too():
    borrowers = [single(f"old-{n}", "a").obj() for n in range(32)]
    assert after_one_grace_period(borrowers, gang("new", "b", 32, 1)) == {"old": 16, "new": 16}


def test_the_later_turns_break_no_further_gang():
    engine, _ = reclaim([*CLUSTER, *(each for n in range(8) for each in gang(f"old{n}", "a", 4, 4))])
    engine.apply(gang("new", "b", 32, 1))
    assert list(victims([engine.step()]).values()) == [4]


def test_the_later_turns_break_no_job_if_optional_pods_do_for_the_first():
    engine, _ = reclaim([*CLUSTER, *gang("elastic", "a", 5, 1), *(single(f"lone-{n}", "a").obj() for n in range(27))])
    engine.apply(gang("new", "b", 32, 1))
    assert victims([engine.step()]) == {"elastic": 4}


@pytest.mark.parametrize("policy", ["proportion", "drf"])
@pytest.mark.parametrize(
    ("other", "expected"),
    [((32, 1), (8, 8)), ((12, 12), (4, 12)), ((2, 1), (14, 2)), ((24, 24), (16, 0))],
    ids=["equal", "rigid", "small", "beyond the share"],
)
def test_the_other_waiting_jobs_of_the_queue_get_their_part(other, expected, policy):
    held = after_one_grace_period(gang("old", "a", 32, 1), gang("x", "b", 32, 1), gang("y", "b", *other), policy=policy)
    assert (held["x"], held["y"]) == expected


def test_a_tree_leaves_a_rival_the_optional_pods_that_half_a_child_would_take():
    """The tree's part is three pods. Room for the third would start a whole replica, and ``y`` would break a job."""
    rigid = [each for n in range(3) for each in gang(f"rigid{n}", "a", 1, 1, gpu=2)]
    cluster = [node("n0", 14), queue("a"), queue("b")]
    engine, _ = reclaim([*cluster, *gang("elastic", "a", 4, 1, gpu=2), *rigid], policy="drf")
    engine.apply(replicas("x", "b", 4), gang("y", "b", 4, 4))
    assert victims(engine.run()) == {"elastic": 3}
    assert (by_job(engine.bindings)["x"], by_job(engine.bindings)["y"]) == (2, 4)


def test_a_running_child_evicts_at_once_for_fewer_pods_than_its_minimum():
    child, *pods = gang("x-r0", "b", 8, 5)
    cluster = [node("n0", 16), queue("a"), queue("b")]
    engine, _ = reclaim([*cluster, *composite("x", "b", 1), child, *pods[:5], *gang("old", "a", 11, 1)])
    engine.apply(pods[5:])
    assert victims([engine.step()]) == {"old": 3}


def test_a_rival_that_cannot_use_its_part_costs_only_one_more_grace_period():
    engine, _ = reclaim([*CLUSTER, *owned(gang("old", "a", 32, 1))])
    stop_slowly(engine)
    nowhere = single("y", "b", 8).node_selector("disk", "none").obj()
    engine.run_until(0, lambda: engine.apply(gang("x", "b", 32, 1), nowhere))
    engine.run_until(31 * SECOND)
    assert by_job(engine.bindings)["x"] == 8
    engine.run_until(61 * SECOND)
    assert by_job(engine.bindings)["x"] == 16
