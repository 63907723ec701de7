"""The fair presets order a queue's own jobs by priority, and priority gains nothing at another queue's cost."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_pod
from tests.plugins.queue_sort.elastic import by_job, gang, node, play, queue, sorted_by
from tests.plugins.queue_sort.tables import FAIR_PRESETS, job, starts
from tests.plugins.reclaim.borrowers import RETRIES

EACH_PRESET = pytest.mark.parametrize("policy", FAIR_PRESETS)
OWN_JOBS = [job("running", "a", 8), job("older", "a", 8, submit=10), job("urgent", "a", 8, submit=20, priority=1000)]
URGENT_FIRST = {"running": 0, "urgent": 100, "older": 200}


@pytest.mark.quick(only=["drf"])
@EACH_PRESET
def test_an_urgent_job_passes_its_own_queues_jobs_and_evicts_none(policy):
    assert starts(OWN_JOBS, "1x8gpu", policy=policy) == URGENT_FIRST


@pytest.mark.quick(only=["drf-on-release"])
@pytest.mark.parametrize("retry", RETRIES)
@EACH_PRESET
def test_priority_comes_before_a_jobs_share(policy, retry):
    jobs = [*gang("ordinary", "a", 8, 1), *gang("urgent", "a", 6, 1, priority=1000)]
    engine, _ = play([node("n", 8), queue("a"), *jobs], policy=policy, retry=retry)
    assert by_job(engine.bindings) == {"urgent": 6, "ordinary": 2}


@pytest.mark.quick(only=["drf"])
@EACH_PRESET
def test_a_poorer_queue_goes_before_an_urgent_job(policy):
    running = [job("service", "a", 2, duration=1000), job("other", "c", 6)]
    waiting = [job("urgent", "a", 4, submit=10, priority=1000), job("poor", "b", 4, submit=20)]
    found = starts([*running, *waiting], "1x8gpu", policy=policy)
    assert (found["poor"], found["urgent"]) == (100, 200)


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", ["drf", "hdrf", "proportion"])
def test_tied_queues_take_turns_whatever_priority_one_of_them_states(policy):
    """Each job needs the whole node, so all shares are 0 whenever one can start."""
    loud = [job(f"loud{number}", "a", 8, priority=1000) for number in range(3)]
    quiet = [job(f"quiet{number}", "b", 8) for number in range(3)]
    found = starts([*loud, *quiet], "1x8gpu", policy=policy)
    assert sorted(found, key=found.get) == ["loud0", "quiet0", "loud1", "quiet1", "loud2", "quiet2"]


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", ["drf", "hdrf", "proportion"])
def test_with_one_priority_the_older_job_breaks_a_tie_between_queues(policy):
    jobs = [job("a0", "a", 8, priority=5), job("a1", "a", 8, priority=5), job("b0", "b", 8, submit=1, priority=5)]
    assert starts(jobs, "1x8gpu", policy=policy) == {"a0": 0, "a1": 100, "b0": 200}


@pytest.mark.parametrize("copy", ["fork", "checkpoint"])
def test_a_copy_knows_whose_turn_it_is(copy, tmp_path):
    """When it is made, no pod runs, so the pods cannot tell which queue was served last."""

    def whole_node(name, team, priority):
        return make_pod(name).requests(gpu=8).in_queue(team).priority(priority).obj()

    pods = [whole_node("first", "a", 1000), whole_node("loud", "a", 1000), whole_node("quiet", "b", 0)]
    engine, _ = play([node("n", 8), queue("a"), queue("b"), *pods], policy="drf")
    engine.delete("first")
    engine.save(tmp_path / "saved.json")
    engine = engine.fork() if copy == "fork" else Engine.load(tmp_path / "saved.json")
    engine.run()
    assert list(engine.bindings) == ["default/quiet"]


def test_an_added_sort_of_queues_keeps_the_order_by_priority():
    assert starts(OWN_JOBS, "1x8gpu", policy="fifo", plugins=["QueueDRF"]) == URGENT_FIRST


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize(
    "sorts",
    [["QueueDRF", "DRF"], ["HDRF"], ["DecayedUsage", "QueueDRF", "DRF"], ["DRF", "Proportion"]],
    ids=FAIR_PRESETS,
)
def test_a_configuration_without_the_sort_priority_ignores_priorities(sorts):
    config = sorted_by(*sorts)
    config["profiles"][0]["plugins"]["multiPoint"] = {"disabled": [{"name": "DefaultPreemption"}]}
    assert starts(OWN_JOBS, "1x8gpu", config=config) == {"running": 0, "older": 100, "urgent": 200}
