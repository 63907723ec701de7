"""Whom Kueue evicts in a cohort, with and without fair sharing, and what a head keeps from the others of its cycle."""

import pytest

from tests.kueue_manifests import GPU, after, cluster, configuration, job, kueue, places, priority_class, queue
from tests.scheduler.host.kueue_objects import covering, with_pods
from tests.scheduler.host.kueue_racks import hall, in_rack

FINAL, INITIAL = "LessThanOrEqualToFinalShare", "LessThanInitialShare"
FAIR = configuration(fairSharing={})
TEAM = kueue("Cohort", "team", parentName="c")


def member(name, quota, cohort="c", **spec):
    return queue(name, quota, cohortName=cohort, **spec)


def evicting(quota, reclaim="Any", cohort="c"):
    """Queue x, which also evicts its own lower priorities."""
    return member(
        "x", quota, cohort, preemption={"withinClusterQueue": "LowerPriority", "reclaimWithinCohort": reclaim}
    )


def work(name, gpus, priority=None, cpu=None):
    """A job of one pod. The first letter of its name is its queue."""
    return with_pods(job(name, name[0], 1, gpus, priority=priority), cpu and {"cpu": cpu})


def victims(objects, running, new):
    """The jobs that ``new`` evicts, after those of ``running`` were admitted in turn."""
    engine = cluster(priority_class(5), priority_class(9), *objects)
    for each in running:
        engine.apply(each)
    assert len(after(engine)) == len(running)
    is_admitted = new["metadata"]["name"] in after(engine, new)
    assert is_admitted == bool(engine.evicted)
    return sorted(key.removeprefix("default/").removesuffix("-00000") for key in engine.evicted)


# --- without fair sharing ---------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("quota", "running", "gpus", "evicted"),
    [
        (4, [work("x2", 2), work("x1", 1), work("y", 3)], 2, ["x1", "y"]),
        (3, [work("x2", 2), work("x1", 1), work("y", 2)], 2, ["x1"]),
        (4, [work("x2", 2, 9), work("x1", 1), work("y", 1)], 3, ["x1"]),
        (4, [work("x2", 2, 9), work("x1", 1), work("y", 2)], 3, []),
    ],
    ids=[
        "below its quota, it first tries to stay within it",
        "at its quota, it evicts only its own",
        "it borrows if it cannot stay within its quota",
        "a borrower takes nothing from another queue",
    ],
)
def test_a_job_that_would_borrow_beside_its_own_queues_jobs(quota, running, gpus, evicted):
    queues = evicting(quota), member("y", 0), member("lender", 6 - quota)
    assert victims(queues, running, work("x-new", gpus, 5)) == evicted


def test_a_job_of_another_queue_is_evicted_before_a_less_important_one_of_the_preemptors_queue():
    preemption = {"withinClusterQueue": "LowerPriority", "reclaimWithinCohort": "Any"}
    preemption["borrowWithinCohort"] = {"policy": "LowerPriority"}
    queues = member("x", 1, preemption=preemption), member("y", 0), member("lender", 1)
    assert victims(queues, [work("y", 1, 5), work("x1", 1)], work("x-new", 1, 9)) == ["y"]


def test_of_the_candidates_that_could_be_spared_the_later_one_is():
    # The candidates are x3, x2 and x1, the last admitted first. x1 and either small job free enough.
    running = work("x1", 2), work("x2", 1), work("x3", 1)
    assert victims([evicting(4)], running, work("x-new", 3, 5)) == ["x1", "x3"]


def test_a_queue_that_is_back_within_its_quota_loses_no_further_job():
    running = work("z", 1, 5), work("y1", 1), work("y2", 1)
    assert victims([evicting(2), member("y", 1), member("z", 0)], running, work("x", 2)) == ["y2", "z"]


def test_a_job_that_fits_its_cohort_evicts_the_outsider_and_goes_on_borrowing():
    queues = TEAM, evicting(2, cohort="team"), member("lender", 3, "team"), member("y", 0, "team"), member("z", 0)
    assert victims(queues, [work("z", 3), work("y", 1), work("x1", 1)], work("x-new", 2, 5)) == ["z"]


def test_a_job_within_its_own_quota_reclaims_from_an_outsider_however_much_its_cohort_borrows():
    queues = TEAM, evicting(1, "LowerPriority", "team"), member("y", 0, "team"), member("z", 0), member("lender", 3)
    assert victims(queues, [work("y", 3, 9), work("z", 1)], work("x", 1, 5)) == ["z"]


@pytest.mark.parametrize(("gpus", "evicted"), [(3, ["z"]), (4, [])])
def test_the_quota_that_a_queue_keeps_is_not_counted_again_in_its_cohort(gpus, evicted):
    keeper = queue("x", 1, {"lendingLimit": 0}, cohortName="team", preemption={"reclaimWithinCohort": "Any"})
    queues = TEAM, keeper, member("lender", 2, "team"), member("z", 0), member("rich", 1)
    assert victims(queues, [work("z", 3)], work("x", gpus)) == evicted


def test_two_heads_that_need_one_victim_evict_it_once():
    reclaims = {"preemption": {"reclaimWithinCohort": "Any"}}
    engine = cluster(member("x", 1, **reclaims), member("y", 1, **reclaims), member("z", 0), work("z", 2))
    after(engine)
    assert after(engine, work("x", 1), work("y", 1)) == {"x": 1, "y": 1}
    assert engine.evicted == {"default/z-00000": "job/default/x"}


# --- fair sharing -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("strategies", "sizes", "evicted"),
    [
        ([FINAL], [1, 1], ["y1"]),
        ([FINAL], [2], []),
        ([INITIAL], [2], ["y0"]),
        ([INITIAL], [1], []),
        ([FINAL, INITIAL], [2], ["y0"]),
        ([FINAL, INITIAL], [1], []),
    ],
    ids=str,
)
def test_each_strategy_compares_the_new_share_with_the_victims_before_or_after(strategies, sizes, evicted):
    config = configuration(fairSharing={"preemptionStrategies": strategies})
    running = [work(f"y{at}", size) for at, size in enumerate(sizes)]
    assert (
        victims([config, evicting(0), member("y", 0), member("lender", sum(sizes))], running, work("x", 1)) == evicted
    )


@pytest.mark.parametrize(("weight", "evicted"), [(1, ["y2"]), ("500m", ["z1"]), (0, ["z1"])])
def test_the_queue_with_the_highest_weighted_share_loses_a_job(weight, evicted):
    queues = evicting(0), member("y", 0), member("z", 0, fairSharing={"weight": weight}), member("lender", 5)
    running = [work(name, 1) for name in ("y0", "y1", "y2", "z0", "z1")]
    assert victims([FAIR, *queues], running, work("x", 1)) == evicted


def test_a_borrower_spares_the_victims_that_it_turns_out_not_to_need():
    running = work("y4", 4), work("y3", 3), work("y1", 1)
    assert victims([FAIR, evicting(0), member("y", 0), member("lender", 8)], running, work("x", 3)) == ["y3"]


def test_nobody_is_evicted_if_all_allowed_victims_make_too_little_room():
    queues = evicting(0, "LowerPriority"), member("y", 0), member("lender", 4)
    assert victims([FAIR, *queues], [work("y3", 3, 9), work("y1", 1)], work("x", 2, 5)) == []


def test_a_queue_that_may_not_reclaim_evicts_its_own_job():
    queues = evicting(2, "Never"), member("y", 0)
    assert victims([FAIR, *queues], [work("x-old", 1), work("y", 1)], work("x-new", 1, 5)) == ["x-old"]


def with_cpus(**quotas):
    """Queues that reclaim, with their quotas of GPUs and CPUs."""
    spec = {"cohortName": "c", "preemption": {"reclaimWithinCohort": "Any"}}
    return [FAIR, *(covering(name, {"a": {GPU: gpus, "cpu": cpus}}, **spec) for name, (gpus, cpus) in quotas.items())]


def test_a_queue_that_borrows_only_another_resource_loses_nothing():
    queues = with_cpus(x=(1, 1), y=(1, 0), z=(0, 0))
    assert victims(queues, [work("z", 1), work("y", 1, cpu=1)], work("x", 1)) == ["z"]


def test_the_share_is_that_of_the_dominant_resource_which_a_victim_may_leave_as_it_is():
    """All three then have a share of one half: y by its CPU. The priority then gives x the freed quota."""
    queues = with_cpus(x=(0, 0), y=(0, 0), z=(0, 0), lender=(4, 2))
    running = work("y-gpu", 1), work("y-cpu", 0, cpu=1), work("z", 2)
    assert victims(queues, running, work("x", 2, 5)) == ["y-gpu"]


def test_evictions_without_end_are_cut_off_and_reported_as_a_loop():
    """x reclaims its own quota from z. But its cohort has the higher share, so z gets the freed quota."""
    queues = TEAM, evicting(1, "LowerPriority", "team"), member("y", 0, "team"), member("z", 0), member("lender", 3)
    engine = cluster(FAIR, priority_class(5), priority_class(9), *queues, work("y", 3, 9), work("z", 1))
    after(engine)
    assert after(engine, work("x", 1, 5)) == {"y": 1, "z": 1}
    assert (engine.evicted, engine.eviction_loop.jobs) == (
        {"default/z-00000": "job/default/x"},
        ("job/default/x", "job/default/z"),
    )


# --- one cycle --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("limits", "reclaim", "own", "head", "lent", "borrowed"),
    [
        ({}, "Never", 3, 4, 2, 0),
        ({}, "Any", 3, 4, 2, 3),
        ({}, "Never", 3, 7, 2, 3),
        ({"borrowingLimit": 1}, "Never", 3, 3, 3, 2),
        ({"borrowingLimit": 0}, "Never", 4, 1, 3, 3),
    ],
    ids=["all it needs", "it can reclaim", "it can never fit", "up to its limit", "at its limit"],
)
def test_how_much_quota_a_strict_head_keeps_from_borrowers(limits, reclaim, own, head, lent, borrowed):
    preemption = {"reclaimWithinCohort": reclaim, "withinClusterQueue": "LowerPriority"}
    strict = queue("x", 4, limits, cohortName="c", queueingStrategy="StrictFIFO", preemption=preemption)
    engine = cluster(strict, member("y", 0), member("lender", lent), work("x-own", own), work("x-head", head))
    assert list(after(engine, *(work(f"y{n}", 1) for n in range(4)))) == ["x-own", *(f"y{n}" for n in range(borrowed))]


def test_a_head_whose_rack_was_taken_gets_another_before_the_next_heads_come():
    jobs = in_rack("one", 2, priority=2), in_rack("next", 2, priority=2), in_rack("two", 2, to="z", priority=1)
    assert list(places(hall(), *queue("z", 100), *jobs)) == ["one", "two"]


def test_under_fair_sharing_the_heads_of_separate_trees_compete_for_a_rack_by_priority():
    jobs = in_rack("low", 1, priority=1), in_rack("high", 1, to="z", priority=2)
    assert list(places(hall({"b-r1-1": 4}), FAIR, *queue("z", 100), *jobs)) == ["high"]


def test_a_head_that_may_reclaim_keeps_no_place_from_other_queues():
    engine = hall({"b-r1-1": 4, "b-r1-2": 4}, queueingStrategy="StrictFIFO", preemption={"reclaimWithinCohort": "Any"})
    places(engine, *queue("z", 100), in_rack("running", 1))
    assert list(places(engine, in_rack("large", 2, priority=2), in_rack("small", 1, to="z"))) == ["running", "small"]


def test_jobs_that_were_passed_over_are_judged_again_in_the_order_of_their_priority():
    engine = cluster(priority_class(5), priority_class(9), queue("x", 3), work("x-holder", 3))
    for each in (work("x-low", 2), work("x-middle", 3, 5), work("x-high", 2, 9)):
        engine.apply(each)
    engine.finish("x-holder")
    assert list(after(engine)) == ["x-high"]


def test_a_job_that_would_borrow_one_of_its_resources_reclaims_nothing():
    queues = with_cpus(x=(1, 0), z=(0, 0), lender=(0, 1))[1:]
    assert victims(queues, [work("z", 1)], work("x", 1, cpu=1)) == []


def test_a_queue_that_borrows_one_of_the_lacking_resources_may_lose_a_job():
    queues = with_cpus(x=(1, 1), y=(1, 0), z=(0, 0))[1:]
    assert victims(queues, [work("z", 1), work("y", 1, cpu=1)], work("x", 1, cpu=1)) == ["y"]
