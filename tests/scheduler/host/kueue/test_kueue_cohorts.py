"""The limits of preemption in a cohort, and the choice among flavors. tests/conformance/observed has whole runs."""

import pytest

from tests.kueue_manifests import after, cluster, flavor, job, kueue, node, priority_class, queue
from tests.scheduler.host.engines import flavor_of

CLASSES = [priority_class(value) for value in (1, 5, 6, 9)]


@pytest.mark.parametrize(
    ("borrowing", "victim", "winner"),
    [
        ({"policy": "Never"}, 1, "old"),
        ({"policy": "LowerPriority"}, 6, "new"),
        ({"policy": "LowerPriority"}, 9, "old"),
        ({"policy": "LowerPriority", "maxPriorityThreshold": 5}, 5, "new"),
        ({"policy": "LowerPriority", "maxPriorityThreshold": 5}, 6, "old"),
    ],
)
def test_a_borrower_evicts_lower_priorities_up_to_the_threshold(borrowing, victim, winner):
    preemption = {"reclaimWithinCohort": "Any", "borrowWithinCohort": borrowing}
    queues = queue("x", 0, cohortName="c", preemption=preemption), queue("y", 0, cohortName="c")
    engine = cluster(*CLASSES, *queues, queue("lender", 2, cohortName="c"))
    assert after(engine, job("old", "y", 2, priority=victim)) == {"old": 2}
    assert after(engine, job("new", "x", 2, priority=9)) == {winner: 2}
    assert bool(engine.evicted) == (winner == "new")


@pytest.mark.parametrize(("pods", "bound"), [(4, {"new": 4}), (5, {"outsider": 2})])
def test_unlent_quota_counts_towards_what_a_subtree_may_reclaim(pods, bound):
    """The subtree has 4 GPUs, of which the Cohort itself sees only the 2 that are lent."""
    keeper = queue("x", 2, {"lendingLimit": 0}, cohortName="team", preemption={"reclaimWithinCohort": "Any"})
    others = queue("lender", 2, cohortName="team"), queue("z", 0, cohortName="root")
    engine = cluster(kueue("Cohort", "team", parentName="root"), keeper, *others)
    assert after(engine, job("outsider", "z", 2)) == {"outsider": 2}
    assert after(engine, job("new", "x", pods)) == bound


def two_flavors(quotas, fungibility, *others):
    preemption = {"withinClusterQueue": "LowerPriority"}
    own = queue("x", quotas, cohortName="c", preemption=preemption, flavorFungibility=fungibility)
    return cluster(node("m", pool="b"), flavor("b"), *CLASSES, own, *others)


@pytest.mark.parametrize(("fungibility", "chosen"), [({}, "a"), ({"whenCanBorrow": "TryNextFlavor"}, "b")])
def test_a_job_borrows_in_the_first_flavor_unless_it_is_to_try_the_next(fungibility, chosen):
    engine = two_flavors({"a": 0, "b": 1}, fungibility, queue("lender", 1, cohortName="c"))
    after(engine, job("new", "x"))
    assert flavor_of("new", engine) == chosen


@pytest.mark.parametrize(("fungibility", "chosen"), [({}, "b"), ({"whenCanPreempt": "MayStopSearch"}, "a")])
def test_a_job_tries_the_next_flavor_unless_it_may_stop_to_preempt(fungibility, chosen):
    engine = two_flavors({"a": 1, "b": 1}, fungibility)
    after(engine, job("old", "x", priority=1))
    after(engine, job("new", "x", priority=9))
    assert flavor_of("new", engine) == chosen


def test_an_evicted_job_is_parked_in_one_cycle_with_the_others_of_its_shape():
    """So red4 is its queue's head a cycle before the older blue4, as was observed on Kueue 0.19.2."""
    red = queue("red", 8, cohortName="c", preemption={"withinClusterQueue": "LowerPriority"})
    engine = cluster(*CLASSES, red, queue("blue", 0, cohortName="c"), queue("green", 4, cohortName="c"))
    for name, to, pods, gpus, priority in (
        ("lender", "green", 1, 4, 1),
        ("victim", "red", 2, 4, 1),
        ("urgent", "red", 2, 4, 9),
        ("twin", "red", 2, 4, 1),
        ("blue8", "blue", 2, 4, 1),
        ("blue6", "blue", 3, 2, 1),
        ("blue4", "blue", 1, 4, 1),
        ("red4", "red", 1, 4, 1),
    ):
        after(engine, job(name, to, pods, gpus, priority=priority))
        engine.run_until(engine.now + 5 * 10**9)
    engine.delete("job/default/lender")
    assert after(engine) == {"urgent": 2, "red4": 1}
