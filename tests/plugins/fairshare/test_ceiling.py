"""Under each fair preset, a queue never holds more than its ``capability``."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_pods, make_queue
from gangsched_plugins.queue_sort.hdrf import HDRF
from gangsched_plugins.queue_sort.queue_drf import QueueDRF
from tests.plugins.queue_sort.elastic import GPU, by_job, gang, node, play, queue, replicas, sorted_by, victims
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


@pytest.mark.quick(only=["drf"])
@EACH_PRESET
def test_in_a_table_a_job_waits_for_its_capability_and_a_larger_one_never_starts(policy):
    jobs = [job("large", "a", 5), job("first", "a", 3), job("second", "a", 2), job("fills", "a", 1)]
    found = starts(jobs, "2x8gpu", CLUSTER[1:], policy=policy)
    assert found == {"large": None, "first": 0, "second": 100, "fills": 0}


@pytest.mark.quick(only=["drf-on-release"])
@pytest.mark.parametrize("retry", RETRIES)
@EACH_PRESET
def test_a_capability_that_is_set_raised_or_removed_takes_effect(policy, retry):
    uncapped = [node("n", 16), queue("a"), *gang("old", "a", 2, 2)]
    steps = [uncapped, [queue("a", capability=4), *DEMANDS["lone pods"]]]
    assert held(*steps, policy=policy, retry=retry) == {"old": 2, "a": 2}
    assert held(*steps, [queue("a", capability=7)], policy=policy, retry=retry) == {"old": 2, "a": 5}
    assert held(*steps, [queue("a")], policy=policy, retry=retry) == {"old": 2, "a": 14}


@pytest.mark.quick(only=["drf"])
@EACH_PRESET
def test_a_capability_of_0_bars_gpus_but_not_cpus(policy):
    queues = [make_queue("a").capability(gpu=0).obj(), make_queue("b").capability(cpu=0).obj()]
    jobs = [*gang("a", "a", 2, 2, gpu=1, cpu=1), *gang("b", "b", 2, 2, gpu=1, cpu=1)]
    assert held([node("n", 8), *queues, *jobs], policy=policy) == {"b": 2}


@pytest.mark.quick(only=["drf"])
@EACH_PRESET
def test_an_urgent_job_at_the_capability_evicts_its_own_queues_pods_and_stays_within_it(policy):
    running = [*gang("own", "a", 4, 1), *gang("other", "b", 12, 1)]
    urgent = gang("urgent", "a", 2, 2, priority=1000)
    engine, reports = play(CLUSTER, running, urgent, policy=policy, plugins=["DefaultPreemption"])
    assert (by_job(engine.bindings), victims(reports)) == ({"own": 2, "urgent": 2, "other": 12}, {"own": 2})


@pytest.mark.quick(only=["drf-fork"])
@pytest.mark.parametrize("copy", ["fork", "checkpoint"])
@EACH_PRESET
def test_a_copy_keeps_the_capability(policy, copy, tmp_path):
    engine, _ = play(CLUSTER, gang("old", "a", 3, 3), policy=policy)
    engine.save(tmp_path / "saved.json")
    engine = engine.fork() if copy == "fork" else Engine.load(tmp_path / "saved.json")
    engine.apply(DEMANDS["lone pods"])
    engine.run()
    assert by_job(engine.bindings) == {"old": 3, "a": 1}


@pytest.mark.quick(only=["HDRF-on-release"])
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


# --- a department's capability ----------------------------------------------------------------------------------------

WITHOUT_SHARES = pytest.mark.parametrize("policy", ["drf", "hdrf", "fairshare"])
TEAMS = [queue("a", parent="lab"), queue("b", parent="lab"), queue("c")]
DEPARTMENT = [queue("lab", capability=4), *TEAMS]


@pytest.mark.quick(only=["drf-on-release"])
@pytest.mark.parametrize("retry", RETRIES)
@WITHOUT_SHARES
def test_the_queues_of_a_department_share_its_capability_until_it_is_raised(policy, retry):
    jobs = [make_pods(6, team).requests(gpu=1).in_queue(team).obj() for team in "abc"]
    steps = [[node("n", 16), *DEPARTMENT, *jobs]]
    assert held(*steps, policy=policy, retry=retry) == {"a": 2, "b": 2, "c": 6}
    assert held(*steps, [queue("lab", capability=8)], policy=policy, retry=retry) == {"a": 4, "b": 4, "c": 6}


@pytest.mark.quick(only=["drf"])
@WITHOUT_SHARES
def test_in_a_table_a_job_starts_when_a_sibling_queue_frees_the_departments_capability(policy):
    jobs = [job("first", "a", 3), job("waits", "b", 2, submit=1), job("outside", "c", 8, submit=2)]
    assert starts(jobs, "2x8gpu", DEPARTMENT, policy=policy) == {"first": 0, "waits": 100, "outside": 2}


def test_in_a_table_an_urgent_job_at_the_departments_capability_evicts_within_it():
    jobs = [job("own", "a", 2, priority=1), job("sibling", "b", 2), job("urgent", "a", 2, submit=10, priority=9)]
    found = starts(jobs, "2x8gpu", DEPARTMENT, policy="hdrf", plugins=["DefaultPreemption"])
    assert found == {"own": 0, "sibling": 0, "urgent": 10}


@pytest.mark.quick(only=["drf-on-release"])
@pytest.mark.parametrize("retry", RETRIES)
@WITHOUT_SHARES
def test_a_sibling_queue_does_not_take_the_capability_that_a_nominee_has_freed(policy, retry):
    """Queue b holds nothing, so its job is tried before the nominee."""
    running = [node("n", 16), *DEPARTMENT, *gang("one", "a", 2, 2), *gang("two", "a", 2, 2)]
    rivals = [*gang("sibling", "b", 2, 2), *gang("urgent", "a", 2, 2, priority=1000)]
    engine, reports = play(running, rivals, policy=policy, plugins=["DefaultPreemption"], retry=retry)
    reports += engine.run_until("30s")
    assert victims(reports).total() == 2
    assert (by_job(engine.bindings)["urgent"], by_job(engine.bindings)["sibling"]) == (2, 0)


def test_under_hdrf_a_department_deserves_at_most_the_capabilities_in_it():
    """The department "all" may hold 4 GPUs through the lab, and 2 through queue d. So queue c gets the other 10."""
    queues = [queue("all"), queue("lab", parent="all", capability=4), *TEAMS, queue("d", parent="all", capability=2)]
    engine, _ = play([node("n", 16), *queues, *(gang(team, team, 16, 1) for team in "abcd")], policy="hdrf")
    deserved = {each.name: each.deserved[GPU] for each in engine.shares().queues if each.name in set("abcd")}
    assert deserved == {"a": 2, "b": 2, "c": 10, "d": 2}
    assert by_job(engine.bindings) == deserved
    assert not engine.warnings


@pytest.mark.quick(only=["drf"])
@WITHOUT_SHARES
def test_why_names_the_department_and_its_remedy_starts_the_job(policy):
    engine, _ = play([node("n", 16), *DEPARTMENT, *gang("old", "a", 3, 3)], gang("j", "b", 2, 2), policy=policy)
    answer = engine.why("j")
    assert answer.cause == "queue"
    assert "queue lab would hold 5 GPUs, above its capability of 4" in str(answer)
    (remedy,) = [each for each in answer.remedies if "raise the capability" in each.text]
    remedy.apply(engine)
    engine.run()
    assert by_job(engine.bindings) == {"old": 3, "j": 2}


def test_a_warning_says_that_a_departments_capability_is_no_limit_without_the_pre_filter():
    config = sorted_by("HDRF", without_pre_filter="HDRF")
    engine, _ = play([node("n", 16), *DEPARTMENT, *gang("j", "a", 6, 6)], config=config)
    assert by_job(engine.bindings) == {"j": 6}
    assert any("spec.capability is no limit" in each for each in engine.warnings)


@pytest.mark.quick(only=["drf"])
@WITHOUT_SHARES
def test_no_warning_calls_a_parent_unheeded_whose_capability_binds(policy):
    engine, _ = play([node("n", 16), *DEPARTMENT, *gang("j", "a", 6, 1)], policy=policy)
    assert by_job(engine.bindings) == {"j": 4}
    assert not engine.warnings


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", ["drf", "fairshare"])
def test_a_warning_names_the_weight_of_a_limited_department_and_its_advice_keeps_the_limit(policy):
    """By its weight, the lab would get 12 of 16 GPUs, and its capability leaves it 10."""
    cluster = [node("n", 16), queue("lab", weight=3, capability=10), *TEAMS]
    jobs = [*gang("a", "a", 16, 1), *gang("c", "c", 16, 1)]
    engine, _ = play([*cluster, *jobs], policy=policy)
    (warning,) = engine.warnings
    assert warning.startswith("Queue/a: the spec.weight of its parent lab is not honoured")
    assert "--policy hdrf" in warning

    engine, _ = play([*cluster, *jobs], policy="hdrf")
    assert by_job(engine.bindings) == {"a": 10, "c": 6}
    assert not engine.warnings


def test_only_the_queues_outside_a_limited_department_are_warned_of_their_parent():
    jobs = [*gang("a", "a", 2, 2), *gang("d", "d", 2, 2)]
    engine, _ = play([node("n", 16), *DEPARTMENT, queue("d", parent="ads"), *jobs], policy="drf")
    (warning,) = engine.warnings
    assert warning.startswith("Queue/d: spec.parent is not honoured")
    assert "more)" not in warning
