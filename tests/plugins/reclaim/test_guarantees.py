"""If the shares allow no victim, Reclaim searches again with each queue's guarantee as its share."""

import pytest
from attrs import evolve

from gangsched_framework.testing import make_queue
from tests.plugins.queue_sort.elastic import by_job, gang, node, queue, sorted_by, victims
from tests.plugins.queue_sort.tables import job, starts
from tests.plugins.reclaim.borrowers import POLICIES, RETRIES, reclaim

EACH_POLICY = pytest.mark.parametrize("policy", POLICIES)
OWED = queue("c", guarantee=4)
TWO_GANGS = [node("n", 16), queue("a"), queue("b"), *gang("one", "a", 8, 8), *gang("two", "b", 8, 8)]
"""Each is its queue's only job, which the shares protect. Queue c comes later, so it lowers no limit before."""


def lost(*steps, **options):
    return victims(reclaim(TWO_GANGS, *steps, **options)[1])


@pytest.mark.parametrize("retry", RETRIES)
@EACH_POLICY
def test_a_job_within_its_guarantee_breaks_one_queues_only_gang(policy, retry):
    engine, reports = reclaim(TWO_GANGS, [OWED], gang("new", "c", 4, 4), policy=policy, retry=retry)
    assert list(victims(reports).values()) == [8]
    assert by_job(engine.bindings)["new"] == 4


@pytest.mark.quick(only=["proportion"])
@EACH_POLICY
def test_a_guarantee_of_gpus_also_serves_a_job_that_requests_cpus(policy):
    assert list(lost([OWED], gang("new", "c", 4, 4, gpu=1, cpu=1), policy=policy).values()) == [8]


def test_under_capacity_too():
    queues = [queue("a", deserved=4), queue("b", deserved=4), queue("c", deserved=8, guarantee=8)]
    engine, reports = reclaim(TWO_GANGS, queues, gang("new", "c", 4, 4), config=sorted_by("Capacity"))
    assert list(victims(reports).values()) == [8]
    assert by_job(engine.bindings)["new"] == 4


@pytest.mark.parametrize(
    "own_queue",
    [queue("c"), queue("c", guarantee=3), make_queue("c").guarantee(cpu=8).obj()],
    ids=["no guarantee", "a smaller one", "one of another resource"],
)
@EACH_POLICY
def test_a_job_outside_its_guarantee_breaks_none(policy, own_queue):
    assert not lost([own_queue], gang("new", "c", 4, 4, gpu=1, cpu=1), policy=policy)


@pytest.mark.quick(only=["proportion"])
@EACH_POLICY
def test_an_optional_pod_breaks_none(policy):
    full = [node("n", 17), OWED, *gang("elastic", "c", 4, 1)]
    engine, reports = reclaim(TWO_GANGS, full, policy=policy)
    assert (by_job(engine.bindings)["elastic"], victims(reports)) == (1, {})


@pytest.mark.parametrize(("protected", "victim"), [("a", "two"), ("b", "one")])
@pytest.mark.parametrize("protection", ["guarantee", "reclaimable"])
@EACH_POLICY
def test_a_protected_queue_keeps_its_gang(policy, protection, protected, victim):
    edited = queue(protected, guarantee=8) if protection == "guarantee" else evolve(queue(protected), reclaimable=False)
    assert lost([OWED, edited], gang("new", "c", 4, 4), policy=policy) == {victim: 8}


@EACH_POLICY
def test_a_victim_that_the_shares_allow_goes_before_a_smaller_one_that_only_the_guarantee_allows(policy):
    above_its_share = [*gang("first", "a", 7, 7), *gang("second", "a", 7, 7)]
    running = [node("n", 16), queue("a"), queue("b"), *above_its_share, *gang("small", "b", 2, 2)]
    _, reports = reclaim(running, [OWED], gang("new", "c", 2, 2), policy=policy)
    assert list(victims(reports).values()) == [7]


@pytest.mark.parametrize(("arguments", "start"), [({}, 60), ({"Reclaim.minRuntime": "30m"}, 1800)], ids=str)
@EACH_POLICY
def test_in_a_replay_the_job_starts_as_soon_as_a_victim_is_old_enough(policy, arguments, start):
    """Under drf, the job would leave no queue above its share, so only the guarantee can set the timer."""
    running = [job("one", "a", 8, duration=36000), job("two", "b", 8, duration=36000)]
    jobs = [*running, job("new", "c", 8, submit=60, pods=1)]
    options = {"policy": policy, "plugins": ["Reclaim"], "plugin_args": arguments}
    assert starts(jobs, "2x8gpu", [queue("a"), queue("b"), queue("c", guarantee=8)], **options)["new"] == start
