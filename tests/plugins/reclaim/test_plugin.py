"""The plugin among the others: its configuration, its nominations, its retries and what it reports."""

import csv

import pytest
from attrs import evolve

from gangsched import Engine, Evict, GangschedError, RecordEvent, SetCondition, replay_trace
from tests.plugins.queue_sort.elastic import by_job, composite, decisions, gang, node, play, queue, sorted_by, victims
from tests.plugins.reclaim.borrowers import RETRIES, TWO_QUEUES, evicted, owned, reclaim, running, single, stop_slowly

SECOND = 10**9
BORROWER = owned(gang("old", "a", 8, 1, priority=100))


def slow_to_stop(*objects, **options):
    """An engine with these objects, whose victims terminate for 30 seconds."""
    engine, _ = reclaim(list(objects), **options)
    stop_slowly(engine)
    return engine


def nominated(engine):
    return by_job(
        pod.key for pod in engine.core.world.pods.values() if pod.status.nominated_node_name and not pod.node_name
    )


@pytest.mark.parametrize(
    ("options", "found"),
    [
        ({}, "PrioritySort"),
        ({"policy": "fifo"}, "ArrivalSort"),
        ({"policy": "fairshare"}, "DecayedUsage"),
        ({"config": sorted_by("Gang", "DRF")}, "Gang and DRF"),
    ],
)
def test_a_sort_without_shares_is_refused_with_the_fix(options, found):
    with pytest.raises(GangschedError, match=f"under the queueSort {found}; enable Proportion, Capacity") as caught:
        Engine(plugins=["Reclaim"], **options)
    assert "--plugin" not in str(caught.value)  # in a comparison, it would replace the baseline's sort too


@pytest.mark.parametrize("policy", ["proportion", "drf", "hdrf"])
def test_each_policy_that_the_refusal_names_takes_the_plugin(policy):
    assert Engine(plugins=["Reclaim"], policy=policy).warnings == []


@pytest.mark.parametrize("new", [gang("new", "b", 1, 1), [single("new", "b").obj()]], ids=["gang", "pod"])
def test_the_eviction_says_for_which_queue_it_reclaims(new):
    _, reports = reclaim([*TWO_QUEUES, *BORROWER], new)
    assert [each.reclaims_for for each in decisions(reports, Evict)] == ["b"]
    conditions = [each.condition for each in decisions(reports, SetCondition) if each.condition]
    assert [each.message for each in conditions if each.type == "DisruptionTarget"] == [
        "default-scheduler: preempting to reclaim the share of queue b"
    ]
    (event,) = (each for each in decisions(reports, RecordEvent) if each.reason == "Preempted")
    assert event.note.endswith(" to reclaim the share of queue b")


# --- nominations ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("retry", RETRIES)
def test_a_nomination_holds_against_a_higher_priority(retry):
    engine = slow_to_stop(*TWO_QUEUES, queue("c"), *BORROWER, policy="drf", retry=retry)
    engine.apply(gang("new", "b", 4, 4))
    assert victims(engine.run_ready()) == {"old": 4}
    engine.delete(f"pod/{next(pod.key for pod in engine.core.world.pods.values() if pod.deleting)}")
    engine.apply(single("urgent", "a").priority(1000).obj())
    engine.run_ready()
    assert "default/urgent" not in engine.bindings


def test_a_job_waits_for_its_victims_and_starts_as_they_go_whatever_its_backoff():
    engine = slow_to_stop(*TWO_QUEUES, *BORROWER, retry="backoff")
    engine.apply(gang("new", "b", 4, 4))
    reports = []
    engine.on_report.append(reports.append)
    engine.run_until(29 * SECOND)
    assert nominated(engine) == {"new": 4}
    engine.run_until(30 * SECOND)
    assert (victims(reports), by_job(engine.bindings)) == ({"old": 4}, {"old": 4, "new": 4})


def test_a_nomination_counts_towards_its_queues_limit():
    engine = slow_to_stop(node("n0", 8), queue("a"), queue("b", capability=4), *BORROWER)
    engine.apply(gang("new", "b", 4, 4))
    engine.run_ready()
    engine.apply(node("n1", 1), gang("other", "b", 1, 1))
    engine.run_ready()
    assert "other" not in by_job(engine.bindings)


@pytest.mark.parametrize("retry", RETRIES)
def test_a_nominated_job_gives_up_its_nodes_if_its_share_shrinks(retry):
    engine = slow_to_stop(*TWO_QUEUES, *BORROWER, retry=retry)
    engine.apply(gang("new", "b", 1, 1, gpu=4))
    engine.run_ready()
    engine.apply(queue("b", capability=1))
    engine.run_until(120 * SECOND)
    assert (nominated(engine), by_job(engine.bindings)["old"]) == ({}, 7)


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize("policy", ["drf", "proportion"])
@pytest.mark.parametrize("is_gone", [False, True], ids=["closed", "gone"])
@pytest.mark.parametrize("new", [gang("new", "b", 1, 1), [single("new", "b").obj()]], ids=["gang", "pod"])
def test_a_nominated_job_gives_up_its_nodes_while_its_queue_takes_no_jobs(new, is_gone, policy, retry):
    engine = slow_to_stop(*TWO_QUEUES, *BORROWER, policy=policy, retry=retry)
    engine.apply(new)
    engine.run_ready()
    assert nominated(engine) == {"new": 1}
    if is_gone:
        engine.delete("queue/b")
    else:
        engine.apply(evolve(queue("b"), state="Closed"))
    engine.run_until(100 * SECOND)
    assert (nominated(engine), by_job(engine.bindings)["new"]) == ({}, 0)
    engine.apply(queue("b"))
    engine.run_until(200 * SECOND)
    assert by_job(engine.bindings) == {"old": 7, "new": 1}


# --- beside DefaultPreemption -----------------------------------------------------------------------------------------


@pytest.mark.parametrize("others", [(), ("PreemptionToleration",)])
def test_preemption_by_priority_stays_within_a_queue(others):
    first = [*TWO_QUEUES, *gang("own", "a", 4, 1, priority=5), *gang("other", "b", 4, 1)]
    urgent = gang("urgent", "a", 2, 2, priority=9)
    _, reports = play(first, urgent, config=sorted_by("QueueDRF"), plugins=["Reclaim", *others])
    assert victims(reports) == {"own": 2}
    assert {each.reclaims_for for each in decisions(reports, Evict)} == {""}


def test_a_job_reclaims_before_it_preempts_wherever_the_configuration_lists_the_plugin():
    config = sorted_by("QueueDRF")
    config["profiles"][0]["plugins"]["multiPoint"] = {"enabled": [{"name": "Reclaim"}]}
    engine = Engine(config)
    engine.apply(TWO_QUEUES, gang("old", "a", 7, 1), gang("own", "b", 1, 1))
    engine.run()
    engine.apply(gang("urgent", "b", 1, 1, priority=9))
    assert victims(engine.run()) == {"old": 1}


# --- retries ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize("copy", [False, True])
def test_a_rejected_pod_is_tried_again_when_a_binding_moves_the_shares(retry, copy):
    small = [single(f"p{n}", "a", 1, "n0").obj() for n in range(4)]
    nodes = [node("n0", 4, "r0"), node("n1", 4, "r1")]
    waiting = single("new", "b", 4).node_selector("rack", "r0").obj()
    engine, reports = reclaim([*nodes, *TWO_QUEUES[1:], *small, waiting], policy="drf", retry=retry)
    assert evicted(reports) == []
    engine.apply(single("large", "a", 4, "n1").obj())
    engine = engine.fork() if copy else engine
    assert len(evicted(engine.run_ready())) == 4


def test_a_fork_retries_no_job_that_its_original_would_not():
    first = [*TWO_QUEUES, *BORROWER, single("new", "b").host_port(80).node_selector("rack", "none").obj()]
    engine, _ = reclaim(first[:-1], first[-1:], policy="drf", accelerators=False)
    assert engine.fork().step() is None


def test_a_job_that_cannot_reclaim_costs_no_cycle():
    def cycles(accelerators):
        first = [node("n0", 8), node("n1", 1), *TWO_QUEUES[1:], *gang("large", "a", 8, 8), *gang("new", "b", 2, 2)]
        engine, _ = reclaim(first[:-3], first[-3:], policy="drf", accelerators=accelerators)
        reports = []
        for n in range(3):
            engine.apply(single(f"p{n}", "default").obj())
            reports += engine.run_ready()
            engine.delete(f"pod/default/p{n}")
            reports += engine.run_ready()
        return sum(report.entity.name == "new" for report in reports)

    assert (cycles(True), cycles(False) >= 3) == (0, True)


@pytest.mark.parametrize(("fate", "lost", "end"), [("restart", 400, 1100), ("resume", 0, 1050)])
def test_a_replay_counts_what_the_victims_lose(fate, lost, end):
    rows = [{"submit": 0, "duration": 1000, "gpus": 4, "queue": "a"} for _ in range(2)]
    rows.append({"submit": 100, "duration": 50, "gpus": 4, "queue": "b"})
    options = dict(nodes="1x8gpu", policy="proportion", plugins=["Reclaim"], evicted=fate, quiet=True)
    summary = replay_trace(rows, **options).summary
    assert (summary["gpu_seconds"]["lost"], summary["end_seconds"]) == (lost, end + (50 if lost else 0))
    assert summary["excess_gpu_seconds"] == 0


def test_a_replays_table_tells_a_reclaim_from_a_preemption(tmp_path):
    rows = [{"submit": 0, "duration": 1000, "gpus": 4, "queue": "a"} for _ in range(2)]
    rows.append({"submit": 100, "duration": 50, "gpus": 4, "queue": "b"})
    rows.append({"submit": 200, "duration": 50, "gpus": 4, "queue": "a", "priority": 9})
    run = replay_trace(rows, "1x8gpu", config=sorted_by("QueueDRF"), plugins=["Reclaim"], out=tmp_path, quiet=True)
    assert [(row["by_queue"], row["reclaims_for"]) for row in run.evictions] == [("b", "b"), ("a", None)]
    stored = csv.reader((tmp_path / "evictions.csv").read_text().splitlines())
    assert [row[-1] for row in stored] == ["reclaims_for", "b", ""]


@pytest.mark.parametrize(("held", "first"), [(8, "new-runs"), (16, "new-idle")], ids=["two turns", "one turn"])
def test_a_tree_keeps_the_order_of_its_children_if_it_reclaims_no_more_than_a_turn(held, first):
    """A turn is an eighth of the running pods, and it begins with the children that run."""
    cluster = [node("full", held), *(node(f"n{at}", 1) for at in range(3)), queue("a"), queue("b", weight=100)]
    borrower = owned(running(gang("old", "a", 3, 1), "n0", "n1", "n2"))
    grows = running(gang("new-runs", "b", held + 2, held + 1), *["full"] * held)
    tree = [*composite("new", "b", 2), *gang("new-idle", "b", 1, 1), *grows]
    engine, _ = reclaim([*cluster, *borrower], tree)
    assert by_job([pod for pod, on in engine.bindings.items() if on == "n0"], depth=2) == {first: 1}


def test_a_nominated_gang_binds_its_turn_before_it_asks_for_more():
    options = {"policy": "drf", "group_scheduling": {"extraPodPreemption": "anyFailed"}}
    engine, reports = reclaim([*TWO_QUEUES, *BORROWER], gang("new", "b", 8, 1), **options)
    assert (victims(reports), by_job(engine.bindings)) == ({"old": 4}, {"old": 4, "new": 4})
    assert not any(each.nominated_node == "" for each in decisions(reports, SetCondition))
