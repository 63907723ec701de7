"""Under Proportion, a queue that is below its share may pass it by one job. Each condition of a loan has a scene."""

import pytest
from attrs import evolve

from gangsched_framework.testing import make_node, make_pod, make_pods
from tests.plugins.queue_sort.elastic import by_job, composite, gang, node, play, queue, victims
from tests.plugins.queue_sort.tables import job, starts
from tests.plugins.reclaim.borrowers import RETRIES, with_pods

TEAMS = [queue("a"), queue("b")]
WITH_ANY_BACKFILL = pytest.mark.parametrize("plugins", [[], ["EasyBackfill"], ["ConservativeBackfill"]], ids=str)


def held(*steps, **options):
    return by_job(play(*steps, policy="proportion", **options)[0].bindings)


@pytest.mark.quick(only=["[]"])
@WITH_ANY_BACKFILL
def test_two_gangs_above_their_shares_run_one_after_the_other(plugins):
    jobs = [job("first", "a", 6), job("second", "b", 6)]
    assert starts(jobs, "1x8gpu", policy="proportion", plugins=plugins) == {"first": 0, "second": 100}


@pytest.mark.quick(only=["[]"])
@WITH_ANY_BACKFILL
def test_a_job_within_its_share_goes_before_one_that_needs_a_loan(plugins):
    jobs = [job("large", "a", 8), job("small", "b", 2)]
    assert starts(jobs, "1x8gpu", policy="proportion", plugins=plugins) == {"small": 0, "large": 100}


def test_under_backoff_a_pod_within_its_share_goes_before_one_that_needs_a_loan():
    large = make_pod("large").requests(gpu=8).in_queue("a").obj()
    small = make_pod("small").requests(gpu=2).in_queue("b").obj()
    assert held([node("n", 8), *TEAMS, large, small], retry="backoff") == {"small": 1}


@pytest.mark.parametrize(("running", "start"), [(5, 0), (6, 100)], ids=["below its share", "at its share"])
def test_only_a_queue_below_its_share_gets_a_loan(running, start):
    """Queue b deserves 6 GPUs for a job that never fits, so they stay free."""
    jobs = [job("huge", "b", 13), job("running", "a", running), job("next", "a", 2)]
    assert starts(jobs, "1x12gpu", policy="proportion") == {"huge": None, "running": 0, "next": start}


def test_a_loan_covers_one_job():
    jobs = [job("huge", "b", 13), job("within", "a", 5), job("borrows", "a", 2), job("waits", "a", 2)]
    assert starts(jobs, "1x12gpu", policy="proportion") == {"huge": None, "within": 0, "borrows": 0, "waits": 100}


@pytest.mark.quick(only=["[]"])
@WITH_ANY_BACKFILL
def test_no_queue_gets_a_loan_while_another_lacks_room_for_its_share(plugins):
    """The borrower would fit at once, and would then keep the gang of queue b waiting until 1020."""
    jobs = [job("old", "c", 6), job("owed", "b", 8, submit=10), job("borrows", "a", 6, submit=20, duration=1000)]
    queues = [queue("a"), queue("b", weight=4), queue("c")]
    found = starts(jobs, "1x12gpu", queues, policy="proportion", plugins=plugins)
    assert found == {"old": 0, "owed": 100, "borrows": 200}


def test_a_stream_of_small_jobs_starves_no_gang_that_is_within_its_share():
    """Queue a frees one GPU every 10 seconds, and always has a job for it."""
    running = [job(f"running{number}", "a", 1, duration=10 * number) for number in range(1, 9)]
    stream = [job(f"later{number}", "a", 1, submit=2) for number in range(20)]
    assert starts([*running, job("gang", "b", 4, submit=1), *stream], "1x8gpu", policy="proportion")["gang"] == 40


@pytest.mark.parametrize(("gpus", "start"), [(5, 0), (6, None)])
@pytest.mark.parametrize(
    "queues",
    [[queue("a", capability=5), queue("b")], [queue("a"), queue("b", guarantee=3)]],
    ids=["its capability", "another queue's guarantee"],
)
def test_a_loan_ends_at_the_real_capability(queues, gpus, start):
    jobs = [job("huge", "b", 9), job("borrows", "a", gpus)]
    assert starts(jobs, "1x8gpu", queues, policy="proportion")["borrows"] == start


NEVER_START = {
    "lacks a pod": gang("stuck", "b", 2, 3),
    "fits no node": [make_pod("stuck").requests(gpu=2).node_selector("zone", "none").in_queue("b").obj()],
    "has a gate": with_pods(gang("stuck", "b", 2, 2), scheduling_gates=("example.com/gate",)),
    "has a closed queue": [evolve(queue("b"), state="Closed"), *gang("stuck", "b", 2, 2)],
}


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize("stuck", NEVER_START.values(), ids=NEVER_START)
def test_a_job_that_can_never_start_blocks_no_loan(stuck, retry):
    assert held([node("n", 8), *TEAMS], stuck, gang("whole", "a", 8, 8), retry=retry) == {"whole": 8}


@pytest.mark.parametrize("plugin", ["DefaultPreemption", "Reclaim"])
def test_a_job_that_needs_a_loan_evicts_nothing(plugin):
    running = [node("n", 8), *TEAMS, *gang("old", "b", 4, 1)]
    engine, reports = play(running, gang("urgent", "a", 6, 6, priority=1000), policy="proportion", plugins=[plugin])
    assert (by_job(engine.bindings), victims(reports)) == ({"old": 4}, {})


def test_reclaim_takes_a_loan_back():
    borrowed = [node("n", 12), *TEAMS, *gang("huge", "b", 13, 13), *gang("within", "a", 5, 5)]
    steps = borrowed, gang("loan", "a", 3, 3), gang("owed", "b", 6, 6)
    assert held(*steps) == {"within": 5, "loan": 3}
    assert held(*steps, plugins=["Reclaim"]) == {"within": 5, "owed": 6}


@pytest.mark.quick(only=["[]"])
@WITH_ANY_BACKFILL
def test_an_elastic_gang_passes_its_share_by_one_pod(plugins):
    """Its queue deserves 8 GPUs, and five of its pods would fit."""
    objects = [node("n", 16), *TEAMS, *gang("huge", "b", 17, 17), *gang("elastic", "a", 5, 1, gpu=3)]
    assert held(objects, plugins=plugins) == {"elastic": 3}


def test_a_tree_whose_first_child_takes_the_share_gets_a_loan_for_the_minimum_of_the_second():
    tree = [*composite("tree", "a", 2), *gang("tree-x", "a", 8, 1), *gang("tree-y", "a", 8, 2)]
    objects = [node("n", 16), *TEAMS, *gang("huge", "b", 17, 17), *tree]
    engine, _ = play(objects, policy="proportion", plugins=["EasyBackfill"])
    assert by_job(engine.bindings, depth=2) == {"tree-x": 8, "tree-y": 2}


def test_a_queue_that_lacks_room_for_its_cpus_denies_a_loan_only_of_the_gpus_that_it_needs_too():
    cluster = make_node("n").capacity(gpu=8, cpu=8, pods=110).obj()
    of_cpus = make_pods(6, "cpus").requests(cpu=1).in_queue("c").obj()
    running = [cluster, *TEAMS, queue("c"), *gang("huge", "c", 9, 9), *of_cpus]
    borrows = gang("borrows", "a", 6, 6)
    assert held(running, gang("owed", "b", 4, 4, cpu=1), borrows) == {"cpus": 6, "borrows": 6}
    assert held(running, gang("owed", "b", 4, 4, cpu=1, gpu=1), borrows) == {"cpus": 6}  # b deserves 8 / 3 GPUs


@pytest.mark.quick(only=["0-10-on-release"])
@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize(("owed_cpus", "lent"), [(0, 10), (6, 10), (7, 0)])
def test_a_queue_that_lacks_room_for_its_gpus_keeps_only_its_own_cpus_from_a_loan(owed_cpus, lent, retry):
    """The queues c and d each ask for 10 of the 16 idle CPUs, and deserve at most 8. Queue a deserves all it asks."""
    cluster = make_node("n").capacity(gpu=8, cpu=16, pods=110).obj()
    queues = [queue("a", weight=4), queue("b"), queue("c"), queue("d")]
    owed = make_pod("owed").requests(gpu=4, cpu=owed_cpus).in_queue("a").obj()
    of_cpus = [*gang("index", "c", 10, 10, gpu=0, cpu=1), *gang("clean", "d", 10, 10, gpu=0, cpu=1)]
    found = held([cluster, *queues, *gang("service", "b", 8, 8)], [owed], of_cpus, retry=retry)
    assert (found["service"], found["owed"], found["index"] + found["clean"]) == (8, 0, lent)


@pytest.mark.parametrize("retry", RETRIES)
def test_a_borrower_starts_when_the_job_that_denied_its_loan_is_deleted(retry):
    """The deleted job held nothing, so no release wakes the borrower."""
    queues = [queue("a"), queue("b", weight=4), queue("c")]
    owed = make_pod("owed").requests(gpu=8).in_queue("b").obj()
    steps = [node("n", 12), *queues, *gang("old", "c", 6, 6), *gang("huge", "c", 13, 13)], [owed], gang("j", "a", 6, 6)
    engine, _ = play(*steps, policy="proportion", retry=retry)
    assert by_job(engine.bindings) == {"old": 6}
    engine.delete(owed)
    engine.advance("1m")
    engine.run()
    assert by_job(engine.bindings) == {"old": 6, "j": 6}
