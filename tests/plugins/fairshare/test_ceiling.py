"""Under each fair preset, a queue never holds more than its ``capability``."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_pods, make_queue
from gangsched_plugins.queue_sort.hdrf import HDRF
from gangsched_plugins.queue_sort.queue_drf import QueueDRF
from tests.plugins.queue_sort.elastic import GPU, by_job, gang, node, play, queue, replicas, victims
from tests.plugins.queue_sort.tables import FAIR_PRESETS, job, starts
from tests.plugins.reclaim.borrowers import RETRIES

EACH_PRESET = pytest.mark.parametrize("policy", FAIR_PRESETS)
CLUSTER = [node("n", 16), queue("a", capability=4), queue("b")]
DEMANDS = {
    "lone pods": make_pods(16, "a").requests(gpu=1).in_queue("a").obj(),
    "an elastic gang": gang("a", "a", 16, 1),
    "a tree": replicas("a", "a", 8),
}


def held(*steps, **options):
    return by_job(play(*steps, **options)[0].bindings)


@pytest.mark.parametrize("options", [{}, {"retry": "backoff"}, {"plugins": ["EasyBackfill"]}], ids=str)
@pytest.mark.parametrize("demand", DEMANDS.values(), ids=DEMANDS)
@EACH_PRESET
def test_a_queue_stops_at_its_capability_and_another_gets_the_rest(policy, demand, options):
    assert held(CLUSTER, demand, gang("b", "b", 16, 1), policy=policy, **options) == {"a": 4, "b": 12}


@EACH_PRESET
def test_in_a_table_a_job_waits_for_its_capability_and_a_larger_one_never_starts(policy):
    jobs = [job("large", "a", 5), job("first", "a", 3), job("second", "a", 2), job("fills", "a", 1)]
    found = starts(jobs, "2x8gpu", CLUSTER[1:], policy=policy)
    assert found == {"large": None, "first": 0, "second": 100, "fills": 0}


@pytest.mark.parametrize("retry", RETRIES)
@EACH_PRESET
def test_a_capability_that_is_set_raised_or_removed_takes_effect(policy, retry):
    uncapped = [node("n", 16), queue("a"), *gang("old", "a", 2, 2)]
    steps = [uncapped, [queue("a", capability=4), *DEMANDS["lone pods"]]]
    assert held(*steps, policy=policy, retry=retry) == {"old": 2, "a": 2}
    assert held(*steps, [queue("a", capability=7)], policy=policy, retry=retry) == {"old": 2, "a": 5}
    assert held(*steps, [queue("a")], policy=policy, retry=retry) == {"old": 2, "a": 14}


@EACH_PRESET
def test_a_capability_of_0_bars_gpus_but_not_cpus(policy):
    queues = [make_queue("a").capability(gpu=0).obj(), make_queue("b").capability(cpu=0).obj()]
    jobs = [*gang("a", "a", 2, 2, gpu=1, cpu=1), *gang("b", "b", 2, 2, gpu=1, cpu=1)]
    assert held([node("n", 8), *queues, *jobs], policy=policy) == {"b": 2}


@EACH_PRESET
def test_an_urgent_job_at_the_capability_evicts_its_own_queues_pods_and_stays_within_it(policy):
    running = [*gang("own", "a", 4, 1), *gang("other", "b", 12, 1)]
    urgent = gang("urgent", "a", 2, 2, priority=1000)
    engine, reports = play(CLUSTER, running, urgent, policy=policy, plugins=["DefaultPreemption"])
    assert (by_job(engine.bindings), victims(reports)) == ({"own": 2, "urgent": 2, "other": 12}, {"own": 2})


@pytest.mark.parametrize("copy", ["fork", "checkpoint"])
@EACH_PRESET
def test_a_copy_keeps_the_capability(policy, copy, tmp_path):
    engine, _ = play(CLUSTER, gang("old", "a", 3, 3), policy=policy)
    engine.save(tmp_path / "saved.json")
    engine = engine.fork() if copy == "fork" else Engine.load(tmp_path / "saved.json")
    engine.apply(DEMANDS["lone pods"])
    engine.run()
    assert by_job(engine.bindings) == {"old": 3, "a": 1}


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize("sort", [QueueDRF, HDRF])
def test_a_subclass_keeps_its_own_limit_beside_preemption(sort, retry):
    class OneJobAtATime(sort):
        name = "OneJobAtATime"

        def refuses(self, tenant, request):
            return "it runs a job already" if tenant.holds(GPU) else ""

    running = [node("n", 16), queue("a"), *gang("old", "a", 4, 4)]
    urgent = gang("urgent", "a", 4, 4, priority=1000)
    assert len(held(running, urgent, plugins=[OneJobAtATime, "DefaultPreemption"], retry=retry)) == 1
