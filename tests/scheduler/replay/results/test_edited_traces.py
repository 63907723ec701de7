"""The figures of traces that edit jobs and nodes, reuse names, or have DaemonSets."""

import json
import re

import pytest
from click.testing import CliRunner

from gangsched import compare, replay_trace
from gangsched.cli.replay import replay as replay_command
from gangsched.replay.results import engine_records, folder
from gangsched_framework.durations import DURATION
from tests.scheduler.replay.traces import HEADER, add, composite, delete, group, node, pod, update, write

SUCCEEDED = {"status": {"phase": "Succeeded"}}
FIRST = add(0, pod("first", "4", duration="50s", priority=9))
ROW = {"submit": 0, "duration": 100, "gpus": 8}


def lone(duration):
    return [pod("job", "4", duration=duration)]


def gang(duration):
    return [group("job", 2, **{DURATION: duration}), pod("a", "2", "job"), pod("b", "2", "job")]


def tree(duration):
    root = composite("job", 1) | {"metadata": {"name": "job", "annotations": {DURATION: duration}}}
    return [root, group("leaf", 2, "job"), pod("a", "2", "leaf"), pod("b", "2", "leaf")]


def played(*events, **options):
    """On one node of 4 CPUs."""
    return replay_trace([HEADER, add(0, node("n")), *events], **{"policy": "fifo", "quiet": True} | options)


def cells(rows, *columns):
    return [tuple(row[column] for column in columns) for row in rows]


@pytest.mark.parametrize("job", [lone, gang, tree])
@pytest.mark.parametrize(("time", "duration"), [(10, 30), (60, 100)], ids=["waiting", "running"])
def test_the_results_show_the_duration_that_applied(job, time, duration):
    replay = played(FIRST, add(1, job("100s")), update(time, job("30s")[0]))
    assert cells(replay.whole_jobs, "duration", "finished")[1] == (duration, 50 + duration)
    assert ("runs already" in str(replay.figures.warnings)) == (duration == 100)


def test_a_short_pod_is_not_the_duration_of_its_gang():
    assert played(add(0, [*gang("100s"), pod("setup", "0", "job", "5s")])).jobs[0]["duration"] == 100


@pytest.mark.parametrize("job", [lone, gang, tree])
@pytest.mark.parametrize("order", [1, -1])
def test_each_run_is_a_job(job, order):
    replay = played(add(0, job("100s")), at={200: job("30s")[::order], 400: job("50s")[::order]})
    for table in (replay.whole_jobs, replay.jobs):
        assert cells(table, "created", "completion") == [(0, 100), (200, 30), (400, 50)]


@pytest.mark.parametrize("job", [gang, tree])
@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("policy", ["fifo", "srtf"])
def test_an_update_of_all_uids_begins_a_job_that_inherits_nothing(job, order, policy):
    def with_uids(duration):
        objects = job(duration)
        for obj in objects:
            obj["metadata"]["uid"] = f"{obj['metadata']['name']}-{duration}"
        return objects

    replay = played(add(0, with_uids("100s")), update(50, with_uids("30s")[::order]), policy=policy)
    assert cells(replay.whole_jobs, "duration", "completion") == [(100, None), (30, 30)]
    assert cells(replay.whole_jobs, "outcome", "delay") == [("deleted", 0), ("succeeded", 0)]


def test_a_late_edit_is_no_second_run():
    replay = played(add(0, gang("100s")), at={200: [group("job", 3), pod("c", "9", "job")]})
    assert replay.whole_jobs == played(add(0, gang("100s"))).whole_jobs


@pytest.mark.parametrize("job", [gang, tree])
def test_an_update_revives_no_job_but_the_advised_deletion_lets_it_run_again(job):
    *groups, _, _ = job("100s")
    more = [pod(name, "2", groups[-1]["metadata"]["name"]) for name in "cd"]
    replay = played(add(0, job("100s")), update(200, groups), add(200, more))
    assert (cells(replay.jobs, "finished"), replay.summary["pods"]["placed"]) == ([(100,)], 2)
    advised = re.search('"delete": "(.*?)"', str(replay.figures.warnings))[1]
    again = played(add(0, job("100s")), {"t": 200, "delete": advised}, add(200, job("100s")))
    assert cells(again.whole_jobs, "finished") == [(100,), (300,)]


def test_a_repaired_gang_is_at_full_size_again():
    failed = update(10, pod("a", "2", "job") | {"status": {"phase": "Failed"}})
    elastic = [group("job", 1, **{DURATION: "100s"}), *gang("100s")[1:]]
    replay = played(add(0, elastic), failed, add(30, pod("new", "2", "job")))
    assert cells(replay.whole_jobs, "below_full_size", "delay", "finished") == [(20, 10, 110)]


@pytest.mark.parametrize("job", [lone, gang, tree])
def test_a_job_that_never_had_a_node_is_neither_placed_nor_finished(job, tmp_path):
    ended = [each | SUCCEEDED for each in job("100s") if each["kind"] == "Pod"]
    events = [FIRST, add(1, job("100s")), update(20, ended)]
    replay = played(*events, queues=[])
    assert cells(replay.whole_jobs, "placed", "finished", "outcome", "queued")[1] == (None, None, "deleted", 19)
    assert replay.summary["queues"]["default"]["waiting_seconds"]["count"] == 1
    assert "still waiting when marked" in str(replay.figures.warnings)
    trace = write(tmp_path / "trace.jsonl", [add(0, node("n")), *events])
    assert CliRunner().invoke(replay_command, [trace, "--why", "job"]).exit_code == 0


@pytest.mark.parametrize("later", [[], [update(20, lone("100s"))], [delete(20, "Node", "n")], [update(20, node("n"))]])
def test_a_node_that_shrinks_is_not_used_beyond_its_capacity(later):
    shrunk = [add(0, lone("100s")), update(10, node("n", "3")), *later]
    assert played(*shrunk).summary["utilisation"]["cpu"] == 1


def test_a_node_has_its_smaller_size_once_its_pods_have_ended():
    replay = played(add(0, lone("100s")), update(10, node("n", "3")), add(10, pod("next", "3", duration="50s")))
    assert replay.summary["utilisation"]["cpu"] == 1


def daemon_set(cpu):
    labels = {"app": "logs"}
    template = {"metadata": {"labels": labels}, "spec": pod("", cpu)["spec"]}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "logs"}, "spec": spec}


def test_a_daemon_is_no_job_even_if_it_is_evicted():
    replay = played(add(0, daemon_set("1")), FIRST | {"t": 10}, policy="kube", queues=[], causes=True)
    assert (cells(replay.whole_jobs, "name"), len(replay.jobs)) == ([("first",)], 2)
    assert replay.summary["queues"]["default"]["waiting_seconds"]["count"] == 1
    assert cells(replay.evictions, "id") == [("pod/default/logs-n",)]


def test_daemons_do_not_decide_the_main_resource():
    job = pod("job", duration="5s")
    job["spec"]["containers"][0]["resources"]["limits"] = {"nvidia.com/gpu": 1}
    assert played(add(0, [daemon_set("1"), job]), add_nodes="12x8gpu").summary["main_resource"] == "gpu"


def test_a_folder_that_counts_daemons_as_jobs_does_not_lose(tmp_path, monkeypatch):
    events, old, new = [FIRST, add(10, daemon_set("1"))], tmp_path / "old", tmp_path / "new"
    played(*events, out=new)
    monkeypatch.setattr(engine_records, "belongs_to_node", lambda _: False)
    assert played(*events, out=old).summary["delay_seconds"]["mean"] == 20
    (old / "run.json").write_text(json.dumps(json.loads((old / "run.json").read_text()) | {"gangsched": "1.5.0"}))
    comparison = compare(runs=[old, new])
    assert cells([run.metrics for run in comparison.runs], "jobs", "wait_mean", "delay_mean") == [(1, 0, 0)] * 2
    assert "counted the pods of DaemonSets differently" in str(comparison.runs[0].warnings)


@pytest.mark.parametrize("swaps", [True, False])
def test_a_replay_deletes_only_the_tables_that_a_replay_wrote(tmp_path, monkeypatch, swaps):
    def tables_after(**options):
        replay_trace([ROW], "1x8gpu", policy="fifo", out=tmp_path / "run", quiet=True, **options)
        return {file.name: file.read_text() == "mine" for file in files if file.exists()}

    files = [tmp_path / "run" / name for name in ("queues.csv", "costs.csv", "causes.csv")]
    if not swaps:
        monkeypatch.setattr(folder, "_renameat2", lambda: None)
    tables_after()
    for file in files:
        file.write_text("mine")
    assert tables_after(causes=True) == {"queues.csv": True, "costs.csv": True, "causes.csv": True}
    assert (tmp_path / "run" / "causes-2.csv").exists()
    assert tables_after() == {"queues.csv": True, "costs.csv": True, "causes.csv": True}
    assert not (tmp_path / "run" / "causes-2.csv").exists()


def test_a_job_of_the_last_instant_does_not_count_in_the_default_queue():
    rows = [ROW | {"queue": "default"}] * 2 + [ROW | {"submit": 150, "queue": "lab"}]
    summary = replay_trace(rows, "1x8gpu", policy="drf", until=150, quiet=True).summary
    assert (summary["path"], summary["queues"]["default"]["queued_seconds"]["count"]) == ("job-level", 2)


@pytest.mark.parametrize("seed", [[], ["--seed", "1"]])
def test_a_resample_needs_a_seed(tmp_path, seed):
    trace = write(tmp_path / "trace.jsonl", [add(0, node("n")), FIRST])
    result = CliRunner().invoke(replay_command, [trace, "--resample", "chance", *seed])
    assert (result.exit_code, "no effect without --seed" in result.output) == (0, not seed)
