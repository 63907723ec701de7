"""A child with a duration has its own clock, by every route. The rates are in ``test_timed_children.py``."""

from pathlib import Path

import pytest
from attrs import evolve

from gangsched import Engine, Recorder, make_composite_pod_group, make_pod_group, replay_trace
from gangsched_framework.durations import DURATION
from tests.scheduler.host.time.trees import cluster, composite, gang, minutes, nodes, running

HEADER = {"gangsched_trace": 1}


def service_with_download(**download):
    return [composite("t", 2), *gang("download", parent="t", **download), *gang("serve", parent="t")]


def training(root_duration=""):
    return [composite("t", 2, root_duration), *gang("trainer", "10m", parent="t"), *gang("rollout", "8m", parent="t")]


@pytest.mark.parametrize("policy", ["kube", "fifo", "drf", "conservative"])
def test_a_service_outlives_its_download_and_replaces_a_pod(policy):
    engine = cluster(2, service_with_download(duration="5m"), policy=policy)
    assert running(engine, "299s") == {"download": 1, "serve": 1}
    assert running(engine, "5m") == {"serve": 1}
    for each in (engine.fork(), engine):
        each.evict("serve-0")
        assert running(each, "10m") == {"serve": 1}
        assert each.warnings == []


@pytest.mark.parametrize("duration", ["", "5m"])
def test_a_childs_estimate_changes_no_quorum(duration):
    engine = Engine(policy="fifo", finish_by_duration=False)
    engine.apply(nodes(2), service_with_download(duration=duration))
    engine.run_until("6m")
    engine.finish("download-0")
    engine.evict("serve-0")
    assert not running(engine, "10m")


def test_an_ended_child_counts_with_a_pod_that_succeeded_earlier_and_under_another_configuration():
    download = gang("download", "5m", 2, parent="t")
    engine = cluster(3, composite("t", 2), download, gang("serve", parent="t"))
    engine.run_until("1m")
    engine.finish("download-0")
    assert running(engine, "6m") == {"serve": 1}
    engine.reconfigure(Engine(policy="drf").config)
    engine.evict("serve-0")
    assert running(engine, "10m") == {"serve": 1}


def test_a_finished_child_passes_the_checks_and_the_topology_of_its_tree():
    root = make_composite_pod_group("t").min_group_count(2).topology("rack").obj()
    download = make_pod_group("download").min_count(2).parent("t").topology("rack").annotation(DURATION, "5m").obj()
    serve = make_pod_group("serve").min_count(2).parent("t").topology("rack").obj()
    groups = [evolve(group, workload_name="w") for group in (root, download, serve)]
    engine = cluster(8, groups, gang("download", pods=2)[1:], gang("serve", pods=2)[1:])
    assert running(engine, "6m") == {"serve": 2}
    engine.evict("serve-0")
    assert running(engine, "7m") == {"serve": 2}
    assert len({node.labels["rack"] for node in nodes(8) if node.name in engine.bindings.values()}) == 1


def test_a_tree_with_a_finished_child_preempts_for_its_replacement():
    urgent = [evolve(obj, priority=10) for obj in service_with_download(duration="5m")]
    engine = cluster(2, urgent, policy="kube")
    engine.run_until("6m")
    engine.apply(gang("batch"))
    engine.run_until("7m")
    (node,) = (each for each in nodes(2) if each.name == engine.bindings["default/serve-0"])
    engine.apply(evolve(node, unschedulable=True))
    engine.evict("serve-0")
    assert running(engine, "10m") == {"serve": 1}


def test_a_timed_root_goes_with_its_last_child_and_leaves_nothing():
    engine = cluster(2, training("1h"))
    assert running(engine, "9m") == {"trainer": 1}
    assert not running(engine, "10m")
    forest = engine.core.world.forest
    assert (list(forest.groups()), forest.succeeded) == ([], {})


def test_a_root_without_a_duration_stays_for_a_later_stage_until_it_is_deleted():
    engine = cluster(2, training())
    engine.run_until("20m")
    engine.apply(gang("evaluate", "5m", parent="t"))
    assert running(engine, "24m") == {"evaluate": 1}
    assert not running(engine, "25m")
    engine.delete("compositepodgroup/t")
    assert engine.core.world.forest.succeeded == {}


def test_a_tree_that_is_applied_again_runs_again():
    engine = cluster(2, training())
    engine.run_until("20m")
    engine.apply(training())
    assert running(engine, "27m") == {"trainer": 1, "rollout": 1}
    assert running(engine, "29m") == {"trainer": 1}
    assert not running(engine, "30m")


def test_a_child_takes_a_new_duration_only_while_it_waits():
    engine = cluster(1, composite("t", 1), gang("a", "10m", parent="t"), gang("b", "10m", parent="t"))
    assert running(engine, "1m") == {"a": 1}
    engine.apply(gang("a", "2m", parent="t")[0], gang("b", "2m", parent="t")[0])
    assert running(engine, "9m") == {"a": 1}
    assert running(engine, "11m") == {"b": 1}
    assert not running(engine, "12m")


def test_endless_rollouts_are_named_and_the_advice_ends_them():
    def rollouts(root_duration):
        pods = [evolve(pod, owner=None) for pod in gang("rollout")[1:]]
        tree = composite("t", 2, root_duration), gang("trainer", "10m", parent="t"), gang("rollout", parent="t")[0]
        return cluster(2, tree, pods)

    engine = rollouts("")
    assert running(engine, "1h") == {"rollout": 1}
    assert [f"set {DURATION} on the root" in warning for warning in engine.warnings] == [True]
    engine = rollouts("10m")
    assert (running(engine, "10m"), engine.warnings) == ({}, [])


def test_an_optional_child_that_has_lost_a_pod_is_named_as_stalled():
    engine = cluster(3, composite("t", 1), gang("a", "1h", parent="t"), gang("b", "1h", 2, parent="t"))
    engine.run_until("1m")
    engine.delete("pod/b-0")
    for each in (engine.fork(), engine):
        assert each.warnings[-1].startswith("podgroup/default/b is below its minimum")
    engine.apply(gang("b", pods=2)[1])
    assert running(engine, "60m") == {"b": 2}
    assert not any("below its minimum" in warning for warning in engine.warnings)


@pytest.mark.parametrize(
    ("policy", "first", "start"), [("sjf", 3, 60), ("easy", 1, 2), ("conservative", 1, 2), ("srtf", 1, 2)]
)
def test_policies_and_results_see_the_longest_child(policy, first, start):
    trace = [
        HEADER,
        {"t": 0, "add": [*nodes(3), *gang("first", "1h", first)]},
        {"t": 60, "add": gang("long", "5h", 3)},
        {"t": 120, "add": training()},
    ]
    result = replay_trace(trace, policy=policy, quiet=True)
    assert [minutes(result, column)["t"] for column in ("placed", "finished", "duration")] == [start, start + 10, 10]
    assert {job["name"]: job["duration"] for job in result.jobs[2:]} == {"trainer": 600, "rollout": 480}


def test_one_endless_child_keeps_a_tree_from_being_backfilled():
    engine = cluster(3, gang("first", "1h"), policy="easy")
    engine.run_until("1m")
    engine.apply(gang("long", "5h", 3))
    engine.run_until("2m")
    engine.apply(service_with_download(duration="5m"))
    assert running(engine, "60m") == {"long": 3}


@pytest.mark.parametrize("policy", ["sjf", "easy"])
def test_a_policy_follows_the_new_duration_of_a_waiting_child(policy):
    first = 3 if policy == "sjf" else 1
    engine = cluster(3, gang("first", "1h", first), policy=policy)
    engine.run_until("1m")
    engine.apply(gang("long", "5h", 3))
    engine.run_until("2m")
    engine.apply(composite("t", 2), gang("trainer", "9h", parent="t"), gang("rollout", "8m", parent="t"))
    engine.run_until("3m")
    engine.apply(gang("trainer", "10m", parent="t")[0])
    assert "trainer" in running(engine, "61m" if policy == "sjf" else "4m")


@pytest.mark.parametrize("of_root", ["", "2h"])
def test_the_restart_of_the_last_child_counts_as_redone_in_full(of_root):
    engine = Engine(policy="fifo", finish_by_duration=True)
    recorder = Recorder(engine)
    engine.apply(nodes(4), composite("t", 2, of_root), gang("a", "1h", parent="t"), gang("b", "1h", 3, parent="t"))
    engine.run_until("20m")
    engine.evict("a-0")
    engine.run()
    result = recorder.result()
    assert [minutes(result, column)["t"] for column in ("finished", "duration", "delay_redone")] == [80, 60, 20]
    assert result.summary["gpu_seconds"]["lost"] == 8 * 20 * 60


def test_why_forecasts_the_end_of_a_child():
    engine = cluster(2, service_with_download(duration="5m"))
    engine.run_until("1m")
    engine.apply(gang("next", "1h"))
    engine.run_until("2m")
    assert engine.why("next").forecast.starts_in_seconds == 180


def test_the_trees_of_an_earlier_checkpoint_keep_their_clocks():
    """Release 2.1.0 has saved, under ``easy`` at minute 2, ``training("1h")`` on two of four nodes."""
    engine = Engine.load(Path(__file__).parents[2] / "checkpoint" / "children-2.1.0.json.gz").fork()
    engine.apply(gang("wide", "1h", 4))
    engine.run_until("3m")
    engine.apply(composite("new", 1), gang("short", "30m", parent="new"), gang("trainer", "10m", parent="t")[0])
    assert running(engine, "32m") == {"trainer": 1, "rollout": 1, "short": 1}  # backfill expects the root's end
    assert running(engine, "59m") == {"trainer": 1, "rollout": 1}
    assert running(engine, "60m") == {"wide": 4}


@pytest.mark.parametrize("how", ["own duration", "finish", "delete"])
def test_a_tree_that_cannot_replace_a_pod_without_its_child_is_named(how):
    engine = cluster(2, service_with_download(pod_duration="5m" if how == "own duration" else ""))
    engine.run_until("6m")
    if how == "finish":
        engine.finish("download-0")
    elif how == "delete":
        engine.delete("podgroup/download")
    assert engine.warnings == []
    engine.evict("serve-0")
    assert not running(engine, "10m")
    assert engine.warnings == [
        "the waiting pods of compositepodgroup/default/t cannot start, because compositepodgroup/default/t has only 1 "
        "of the 2 children that it needs, and one that has ended or was deleted does not count; lower its "
        "minGroupCount to 1"
    ]
    engine.apply(composite("t", 1))
    assert (running(engine, "11m"), engine.warnings) == ({"serve": 1}, [])


def test_a_replay_names_a_tree_that_cannot_replace_a_pod():
    trace = [
        HEADER,
        {"t": 0, "add": [*nodes(2), *service_with_download(pod_duration="5m")]},
        {"t": 600, "delete": gang("serve")[1]},
        {"t": 600, "add": evolve(gang("serve")[1], name="serve-1")},
    ]
    result = replay_trace(trace, policy="fifo", quiet=True)
    assert any("lower its minGroupCount to 1" in warning for warning in result.summary["warnings"])


def test_a_tree_that_has_yet_to_get_a_child_is_not_named():
    engine = cluster(2, composite("t", 2), gang("serve", parent="t"))
    assert (running(engine, "10m"), engine.warnings) == ({}, [])


def test_trials_without_a_parent_start_as_in_a_tree_but_no_cycle_reads_them_all():
    def search(parent):
        trials = [gang(f"trial-{number}", f"{10 + number}m", parent=parent) for number in range(8)]
        engine = cluster(2, [composite(parent, 1)] if parent else [], trials, accelerators=False)
        reports = engine.run()
        starts = {pod: report.time for report in reports for pod, verdict in report.pods.items() if verdict.node}
        return starts, max(len(report.pods) for report in reports)

    (of_tree, in_one_cycle), alone = search("t"), search("")
    assert (len(of_tree), in_one_cycle) == (8, 8)
    assert alone == (of_tree, 1)
