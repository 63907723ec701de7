"""The rules of the victims: who goes first, who goes together, and who is spared."""

import pytest
from attrs import evolve

from gangsched_framework.objects import PodDisruptionBudget
from gangsched_framework.testing import selector
from tests.plugins.queue_sort.elastic import by_job, composite, gang, node, queue, replicas, sorted_by, victims
from tests.plugins.reclaim.borrowers import (
    TWO_QUEUES,
    evicted,
    owned,
    reclaim,
    running,
    single,
    stop_slowly,
    with_groups,
    with_pods,
)

SECOND = 10**9
QUEUES = TWO_QUEUES[1:]


def test_optional_pods_go_before_a_job_of_lower_priority_is_broken():
    first = [*TWO_QUEUES, *gang("rigid", "a", 2, 2), *gang("elastic", "a", 6, 2, priority=9)]
    assert victims(reclaim(first, gang("new", "b", 2, 2))[1]) == {"elastic": 2}


def test_optional_pods_on_a_node_go_although_breaking_a_job_would_take_fewer_victims():
    first = [
        node("n0", 4),
        node("n1", 4),
        *QUEUES,
        single("lone", "a", 3, "n0").obj(),
        single("rest", "a", 1, "n0").obj(),
    ]
    first += running(gang("elastic", "a", 4, 1, priority=9), *["n1"] * 4)
    assert victims(reclaim(first, [single("new", "b", 3).obj()])[1]) == {"elastic": 3}


def test_optional_pods_go_first_even_if_only_one_choice_of_them_adds_up():
    first = [node("n0", 17), node("n1", 11, "r1"), queue("a", deserved=22), queue("b", deserved=6)]
    first.append(single("lone", "a", 6, "n0").obj())
    for name, gpus, priority in (("w", 5, 0), ("x", 3, 1), ("y", 3, 1)):
        first += running(gang(name, "a", 2, 1, priority=priority, gpu=gpus), "n0", "n1")
    new = single("new", "b", 6).node_selector("rack", "r0").obj()
    assert evicted(reclaim(first, [new], config=sorted_by("Capacity"))[1]) == ["x-0", "y-0"]


def test_a_tree_gives_up_whole_replicas():
    engine, reports = reclaim([*TWO_QUEUES, *replicas("serve", "a", 4)], gang("new", "b", 3, 3), policy="drf")
    assert sorted(by_job(evicted(reports), depth=2).values()) == [2, 2]
    assert by_job(engine.bindings) == {"serve": 4, "new": 3}


def test_a_tree_goes_whole_if_it_loses_a_child_that_it_needs():
    needs_both = [*composite("tree", "a", 2), *gang("tree-x", "a", 1, 1), *gang("tree-y", "a", 2, 2)]
    first = [*TWO_QUEUES, *needs_both, *gang("large", "a", 5, 5)]
    assert victims(reclaim(first, gang("new", "b", 1, 1), policy="drf")[1]) == {"tree": 3}


@pytest.mark.parametrize(("minimum", "mode", "evictions"), [(4, "", 4), (1, "all", 4), (1, "", 1)])
def test_a_gang_keeps_its_minimum_or_goes_whole(minimum, mode, evictions):
    gangs = with_groups([*gang("x", "a", 4, minimum), *gang("y", "a", 4, minimum)], disruption_mode=mode)
    assert list(victims(reclaim([*TWO_QUEUES, *gangs], gang("new", "b", 1, 1), policy="drf")[1]).values()) == [
        evictions
    ]


def test_the_mode_all_of_a_parent_covers_its_optional_children():
    tree = with_groups(replicas("serve", "a", 2), disruption_mode="all")
    first = [*TWO_QUEUES, *tree, *gang("other", "a", 4, 4, priority=9)]
    assert victims(reclaim(first, gang("new", "b", 1, 1), policy="drf")[1]) == {"serve": 4}


def test_a_broken_gang_loses_its_pod_on_a_deleted_node_too():
    first = [*TWO_QUEUES, *running(gang("split", "a", 2, 2), "n0", "gone"), *gang("large", "a", 7, 7)]
    assert evicted(reclaim(first, gang("new", "b", 1, 1), policy="drf")[1]) == ["split-0", "split-1"]


def test_a_broken_gang_binds_no_pod_while_its_victims_terminate():
    engine, _ = reclaim(
        [node("n0", 9), *QUEUES, *gang("large", "a", 5, 5), *running(gang("old", "a", 3, 2, gpu=2), "n0", "n0")],
        policy="drf",
    )
    stop_slowly(engine)
    engine.apply(gang("new", "b", 1, 1, gpu=4))
    assert victims(engine.run_ready()) == {"old": 2}
    engine.apply(node("n1", 2))
    engine.run_ready()
    assert "default/old-2" not in engine.bindings


def test_a_low_priority_goes_first():
    first = [
        *TWO_QUEUES,
        *(single(f"p{n}", "a", 2).priority(priority).obj() for n, priority in enumerate((5, 3, 1, 4))),
    ]
    assert evicted(reclaim(first, gang("new", "b", 2, 2))[1]) == ["p2"]


def test_the_victim_that_loses_the_least_work_goes_first():
    pods = [single(f"p{n}", "a", 2, "n0").started(start * SECOND).obj() for n, start in enumerate((0, 10, 50, 20))]
    engine, _ = reclaim([*TWO_QUEUES, *pods])
    engine.advance(100 * SECOND)
    engine.apply(gang("new", "b", 2, 2))
    assert evicted(engine.run()) == ["p2"]


@pytest.mark.parametrize(("arrival", "victim"), [(110, "large"), (36000, "small")])
@pytest.mark.parametrize("tried_after", [0, 10**6])
def test_lost_work_counts_up_to_the_jobs_arrival_whenever_the_job_is_tried(arrival, victim, tried_after):
    jobs = {"small": (2, 0), "large": (4, 100), "rest": (6, 0)}
    pods = [single(name, "a", gpus, "n0").started(start * SECOND).obj() for name, (gpus, start) in jobs.items()]
    engine, _ = reclaim([node("n0", 12), *QUEUES, *pods], policy="drf")
    engine.advance((arrival + tried_after) * SECOND)
    engine.apply(with_pods(gang("new", "b", 2, 2), creation_timestamp=arrival * SECOND))
    assert evicted(engine.run()) == [victim]


@pytest.mark.parametrize(
    "spared",
    [
        {"namespace": "kube-system"},
        {"priority": 2_000_000_000},
        {"scheduler_name": "other"},
        {"owner": ("DaemonSet", "d")},
    ],
    ids=str,
)
def test_system_pods_and_those_of_other_schedulers_are_spared(spared):
    pods = [single(f"p{n}", "a", 4, "n0").obj() for n in range(2)]
    assert len(evicted(reclaim([*TWO_QUEUES, *pods], gang("new", "b", 4, 4))[1])) == 1
    assert evicted(reclaim([*TWO_QUEUES, *with_pods(pods, **spared)], gang("new", "b", 4, 4))[1]) == []


def test_preemption_policy_never_holds():
    first = [*TWO_QUEUES, *gang("old", "a", 8, 1)]
    polite = with_groups(with_pods(gang("new", "b", 2, 2), preemption_policy="Never"), preemption_policy="Never")
    assert evicted(reclaim(first, polite)[1]) == []
    assert evicted(reclaim(first, [single("new", "b").preemption_policy("Never").obj()])[1]) == []


# --- disruption budgets -----------------------------------------------------------------------------------------------


def covered(objects, allowed):
    budget = PodDisruptionBudget("default", "budget", selector({"app": "web"}), allowed)
    return [budget, *with_pods(objects, labels={"app": "web"})]


@pytest.mark.parametrize(("allowed", "evictions"), [(3, 3), (2, 0)])
def test_a_budget_is_never_broken(allowed, evictions):
    first = [*TWO_QUEUES, *covered(gang("web", "a", 8, 1), allowed)]
    assert victims(reclaim(first, gang("new", "b", 3, 3))[1])["web"] == evictions


def test_a_budget_holds_over_several_turns_and_in_a_fork():
    engine, reports = reclaim([*TWO_QUEUES, *covered(owned(gang("web", "a", 8, 1)), 2)], gang("new", "b", 4, 1))
    assert victims(reports) == {"web": 2}
    fork = engine.fork()
    fork.apply(gang("later", "b", 1, 1))
    assert victims(fork.run()) == {}


def test_a_budget_allows_more_once_the_victims_run_again():
    engine, _ = reclaim([*TWO_QUEUES, *covered(owned(gang("web", "a", 8, 1)), 2)], gang("new", "b", 2, 2))
    for pod in ("new-0", "new-1"):
        engine.delete(f"pod/default/{pod}")
    engine.run()
    engine.apply(gang("later", "b", 2, 2))
    assert victims(engine.run()) == {"web": 2}


@pytest.mark.quick(only=["proportion-few nodes", "drf-many nodes"])
@pytest.mark.parametrize("nodes", [0, 40], ids=["few nodes", "many nodes"])
@pytest.mark.parametrize("policy", ["proportion", "drf"])
def test_a_victim_far_larger_than_the_job_goes_last(policy, nodes):
    large = [gang(f"large{n}", "a", 8, 8, gpu=8) for n in range(1 + nodes // 8)]
    cluster = [node(f"n{n:02}", 8) for n in range(9 + nodes)]
    steps = [*cluster, *TWO_QUEUES[1:]], *large, gang("small", "a", 8, 8, priority=5), [single("new", "b").obj()]
    assert victims(reclaim(*steps, policy=policy)[1]) == {"small": 8}


@pytest.mark.parametrize("nodes", [0, 40], ids=["few nodes", "many nodes"])
def test_the_pods_of_a_gang_that_waits_for_its_minimum_go_first(nodes):
    cluster = [node(f"n{n:02}", 8) for n in range(1 + nodes)]
    stalled = running(gang("stalled", "a", 3, 3, priority=5), *[cluster[-1].name] * 2)
    working = running(gang("working", "a", 8 * nodes + 6, 1), *(each.name for each in cluster for _ in range(8)))
    _, reports = reclaim([*cluster, *TWO_QUEUES[1:], *stalled, *working, *gang("new", "b", 2, 2)])
    assert victims(reports) == {"stalled": 2}


def test_a_gang_below_its_minimum_without_a_waiting_pod_may_be_finishing():
    finishing = running(gang("finishing", "a", 2, 3), "n0", "n0")
    first = [*TWO_QUEUES, *finishing, *gang("elastic", "a", 6, 1, priority=5)]
    assert victims(reclaim(first, gang("new", "b", 2, 2))[1]) == {"elastic": 2}


def test_a_stalled_child_does_not_hide_that_its_tree_would_break():
    root = with_groups(composite("tree", "a", 1), disruption_mode="all")
    children = [*running(gang("tree-x", "a", 2, 2), "n0", "n0"), *running(gang("tree-y", "a", 3, 3, gpu=2), "n0")]
    elastic = running(gang("elastic", "a", 4, 1, priority=5), *["n0"] * 4)
    objects = [*TWO_QUEUES, *root, *with_groups(children, disruption_mode="all"), *elastic, *gang("new", "b", 2, 2)]
    assert victims(reclaim(objects)[1]) == {"elastic": 2}


@pytest.mark.parametrize("spared", range(3))
def test_a_pod_that_is_not_preemptable_stays(spared):
    pods = [single(f"p{n}", "a", 2).annotation("volcano.sh/preemptable", str(n == spared)).obj() for n in range(4)]
    assert evicted(reclaim([*TWO_QUEUES, *pods], [single("new", "b", 2).obj()])[1]) == [f"p{spared}"]


@pytest.mark.parametrize("above", ["a", "c"])
def test_the_queue_that_is_furthest_above_its_share_loses_first(above):
    queues = [queue(name, deserved=1 if name == above else 3) for name in "abc"]
    first = [node("n0", 8), *queues, *gang("a", "a", 4, 1), *gang("c", "c", 4, 1)]
    assert victims(reclaim(first, [single("new", "b").obj()], config=sorted_by("Capacity"))[1]) == {above: 1}


@pytest.mark.parametrize(("priority", "evictions"), [(1_000_000_000, 0), (2_000_000_000, 1)])
def test_only_a_system_critical_pod_preempts_in_another_queue(priority, evictions):
    first = [node("n0", 8), evolve(queue("a"), reclaimable=False), queue("b"), *gang("old", "a", 8, 1)]
    urgent = single("new", "b").priority(priority).obj()
    assert len(evicted(reclaim(first, [urgent], config=sorted_by("QueueDRF"))[1])) == evictions
