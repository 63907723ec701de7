"""``at`` and ``engine_at``: change a replay at a time, or stop it there."""

import json
import os
from datetime import timedelta

import pytest

from gangsched import Engine, GangschedError, ReplayOptions, compare, engine_at, replay_trace, sweep
from gangsched.experiments.report.page import replay_command
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.objects import Queue
from gangsched_framework.testing import make_node, make_pod
from tests.pool_manifests import job
from tests.scheduler.cli.command import gangsched_json
from tests.scheduler.host.running import LOGS
from tests.scheduler.replay.traces import HEADER

POLICIES = ["kube", "fifo", "easy", "drf", "volcano", "kueue"]
NODE = """apiVersion: v1
kind: Node
metadata: {name: extra, labels: {nvidia.com/gpu.product: H100}}
status:
  allocatable: {cpu: 96, memory: 1Ti, nvidia.com/gpu: 8, pods: 110}
"""


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "jobs.csv").write_text("name,submit,duration,gpus,queue\nfirst,0,1h,8,a\nsecond,60,10m,8,b\n")
    (tmp_path / "node.yaml").write_text(NODE)


def node(name, gpus=8):
    return make_node(name).capacity(gpu=gpus, cpu=64, pods=110).obj()


def pod(name, gpus=8, seconds=None):
    made = make_pod(name).requests(gpu=gpus)
    return (made.annotation(DURATION, f"{seconds}s") if seconds else made).obj()


def trace(*events):
    return [HEADER, *({"t": time, "add": objects} for time, *objects in events)]


def queued(replay):
    return [each["queued"] for each in replay.whole_jobs]


def noted(*arguments, **options):
    notes = []
    return replay_trace(*arguments, on_note=notes.append, **options), "\n".join(notes)


def cluster_queue(name, gpus):
    resources = [{"name": "nvidia.com/gpu", "nominalQuota": gpus}]
    spec = {
        "resourceGroups": [{"coveredResources": ["nvidia.com/gpu"], "flavors": [{"name": "f", "resources": resources}]}]
    }
    spec["namespaceSelector"] = {}
    return {"apiVersion": "kueue.x-k8s.io/v1beta2", "kind": "ClusterQueue", "metadata": {"name": name}, "spec": spec}


# --- at -------------------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["60-kube", "60-volcano"])
@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("time", [60, 1500.5])
def test_a_change_acts_as_the_same_event_would(policy, time):
    events = [(0, node("n1"), pod("first", seconds=3600)), (60, pod("second", seconds=600))]
    changed = replay_trace(trace(*events), policy=policy, at={time: node("n2")})
    written = replay_trace(trace(*events, (time, node("n2"))), policy=policy)
    assert queued(changed)[1] < time - 60 + 11
    assert time == 60 or changed.whole_jobs == written.whole_jobs  # at 60 s, the change follows a failed cycle


@pytest.mark.quick(only=["10m=node.yaml"])
@pytest.mark.parametrize(
    "at",
    [
        "10m=node.yaml",
        ["10m=node.yaml", "20m=node.yaml"],
        {600: "node.yaml"},
        {timedelta(minutes=10): [lambda engine: None, "node.yaml"]},
        {"20m": lambda engine: None, "10m": lambda engine: engine.apply("node.yaml")},
    ],
)
def test_every_form_changes_a_table_at_its_time(at):
    options = ReplayOptions(at=at, nodes="1x8gpu", policy="fifo")
    assert queued(replay_trace("jobs.csv", options=options)) == [0, 540]
    assert queued(replay_trace("jobs.csv", options=options, load=2)) == [0, 570]


@pytest.mark.quick(only=["fifo"])
@pytest.mark.parametrize("policy", POLICIES)
def test_an_added_job_waits_in_the_tables_scheduler(policy):
    seen = set()
    at = {
        "5m": job("added", seconds=60),
        "6m": lambda engine: seen.update(each.scheduler_name for each in engine.cluster.pods.values()),
    }
    replay = replay_trace("jobs.csv", "1x8gpu", policy=policy, at=at)
    assert [each["outcome"] for each in replay.whole_jobs] == ["succeeded"] * 3
    assert len(seen) == 1


@pytest.mark.parametrize("change", [node("big", 16), lambda engine: engine.apply(node("big", 16))])
@pytest.mark.parametrize("outages", [{}, {"failures": [{"node": "n1", "down": 5000, "up": 6000}]}])
def test_a_change_after_the_last_event_starts_a_job_that_never_fitted(change, outages):
    events = trace((0, node("n1"), pod("wide", 16, 60)))
    assert queued(replay_trace(events, policy="fifo", at={"1d": change}, **outages)) == [86400]


def test_a_node_that_is_added_later_has_its_speed():
    replay = replay_trace("jobs.csv", "1x8gpu", policy="fifo", speed={"H100": 2}, at="10m=node.yaml")
    assert replay.whole_jobs[1]["finished"] == 900


@pytest.mark.parametrize(
    "options",
    [
        {"policy": "kueue-topology"},
        {"policy": "volcano", "topology": "rack"},
        {"policy": "fifo", "plugins": ["GPUSharing"]},
        {"policy": "fifo", "failures": [{"node": "extra", "down": 2000, "up": 2100}]},
    ],
)
def test_a_node_that_is_added_later_serves_a_table_as_its_own_nodes_do(options):
    rows = [{"submit": 0, "duration": 3600, "gpus": 8}, {"submit": 60, "duration": 600, "gpus": 0.5}]
    extra = make_node("extra").label("rack", "another").capacity(gpu=8, pods=110).obj()
    assert 540 <= queued(replay_trace(rows, "1x8gpu,rack=1", at={600: extra}, **options))[1] <= 541


def test_a_changed_queue_overrides_the_given_one_for_the_decisions_and_the_excess():
    rows = [{"submit": 0, "duration": 100, "gpus": 1, "queue": queue} for queue in "ab" for _ in range(40)]
    options = {"policy": "proportion", "queues": [Queue("a"), Queue("b")], "until": 200}
    replay = replay_trace(rows, "1x8gpu", at={50: Queue("a", weight=3)}, **options)
    assert sum(each["placed"] == 100 and each["queue"] == "a" for each in replay.whole_jobs) == 6
    assert replay.summary["excess_gpu_seconds"] == 2 * 50  # b holds 4 GPUs, and deserves 2 from 50 s on


def test_kueues_quota_changes_only_under_kueue():
    flavor = {"apiVersion": "kueue.x-k8s.io/v1beta2", "kind": "ResourceFlavor", "metadata": {"name": "f"}}
    options = {"queues": [flavor, cluster_queue("a", 8), cluster_queue("b", 0)], "at": {"10m": cluster_queue("b", 8)}}
    assert queued(replay_trace("jobs.csv", "2x8gpu", policy="kueue", **options)) == [0, 540]
    replay, notes = noted("jobs.csv", "2x8gpu", policy="fifo", at=options["at"])
    assert queued(replay) == [0, 0]
    assert "--at 10m skips Kueue's objects" in notes


@pytest.mark.parametrize(("speed", "end"), [("H=2", 1200), ("H100=2", 900)])
def test_a_function_that_adds_a_model_without_a_speed_gets_a_warning(speed, end):
    at = {600: lambda engine: engine.apply("node.yaml")}
    replay, notes = noted("jobs.csv", "1x8gpu,model=H200", policy="fifo", speed=speed, at=at)
    assert replay.whole_jobs[1]["finished"] == end
    assert ("the new model H100" in notes) == (end == 1200)


def test_a_change_may_name_a_class_of_the_trace():
    high = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
    events = trace((0, node("n1"), high, pod("low", seconds=100)))
    assert len(replay_trace(events, at={10: job("urgent", seconds=5, priorityClassName="high")}).evictions) == 1


def test_a_change_at_the_time_of_until_is_still_made():
    replay, notes = noted("jobs.csv", "1x8gpu", at="10m=node.yaml", until="10m", policy="fifo")
    assert [each["placed"] for each in replay.jobs] == [0, 600]
    assert "--at" not in notes


@pytest.mark.parametrize(
    ("options", "warning"),
    [({"until": "5h"}, "--at 1d is after --until"), ({}, "comes after the last job has ended")],
)
def test_a_change_that_comes_too_late_gets_a_warning(options, warning):
    assert warning in noted("jobs.csv", "1x8gpu", at="1d=node.yaml", **options)[1]
    assert "--at" not in noted("jobs.csv", "1x8gpu", at="10m=node.yaml", **options)[1]


@pytest.mark.parametrize(
    ("at", "error"),
    [
        ("node.yaml", "expected TIME=FILE"),
        ("5d=", "expected TIME=FILE"),
        ("soon=node.yaml", "found 'soon'"),
        ({-1: "node.yaml"}, "found -1"),
        (print, "expected a dict of changes by time"),
        ("5d=absent.yaml", "absent.yaml: cannot be read"),
        ("5d=wrong.yaml", "wrong.yaml:5"),
        ("5d=pipe", "found the pipe"),
        ({"5d": {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}}, "keeps the"),
        ({"5d": None}, "at 5d: found a NoneType"),
        ({"5d": make_node("n")}, r"of a builder: its \.obj"),
        ({"5d": cluster_queue("a", "many")}, "at 5d: .*nominalQuota"),
    ],
)
def test_a_bad_change_is_refused_before_the_replay_starts(at, error, tmp_path):
    (tmp_path / "wrong.yaml").write_text(NODE.replace("gpu: 8", "gpu: eight"))
    os.mkfifo("pipe")
    with pytest.raises(GangschedError, match=error):
        replay_trace("jobs.csv", "1x8gpu", at=at, out="run", on_start=pytest.fail, until="1h")
    assert not os.path.exists("run")


@pytest.mark.parametrize(
    ("function", "error"),
    [
        (lambda engine: engine.advance(5), "moved the clock"),
        (lambda engine: engine.reconfigure(engine.config), "reconf"),
    ],
)
def test_a_function_may_only_change_objects(function, error):
    with pytest.raises(GangschedError, match=f"at 5m: the function has {error}"):
        replay_trace("jobs.csv", "1x8gpu", at={"5m": function})


def test_the_run_folder_records_the_files_and_the_functions(tmp_path):
    replay_trace("jobs.csv", "1x8gpu", at={"10m": "node.yaml", 5: [print, node("a"), node("b")]}, out="run")
    run = json.loads((tmp_path / "run/run.json").read_text())
    assert run["options"]["at"] == ["5s=<function>", "5s=<objects>", "10m=node.yaml"]
    assert [each["path"] for each in run["inputs"]] == ["jobs.csv", "node.yaml"]


def test_the_flag_may_be_repeated(tmp_path):
    (tmp_path / "job.json").write_text(json.dumps(job("added", seconds=60)))
    words = [
        "replay",
        "jobs.csv",
        "--nodes",
        "1x8gpu",
        "--policy",
        "fifo",
        "--at",
        "15m=job.json",
        "--at",
        "10m=node.yaml",
    ]
    assert gangsched_json(*words)["queued_seconds"]["mean"] == (0 + 540 + 300) / 3


def test_a_policys_change_is_added_to_the_common_ones():
    policies = ["fifo", "fifo+at=10m=node.yaml", "fifo+at="]
    runs = compare("jobs.csv", policies=policies, nodes="1x8gpu", at={"20m": node("n"), "1m": node("small", 1)}).runs
    assert [run.summary["queued_seconds"]["max"] for run in runs] == [1140, 540, 3540]
    assert "--at '1m=<objects>' --at 10m=node.yaml --at '20m=<objects>'" in replay_command(runs[1].options)


@pytest.mark.parametrize("function", [compare, sweep])
@pytest.mark.parametrize(
    ("change", "error"), [("soon=node.yaml", "soon"), ("1m=gone.yaml", "gone"), ("1m=jobs.csv", "csv")]
)
def test_a_later_policys_bad_change_is_refused_before_any_replay(function, change, error):
    notes = []
    with pytest.raises(GangschedError, match=error):
        function("jobs.csv", policies=["fifo", f"fifo+at={change}"], nodes="1x8gpu", on_note=notes.append)
    assert not [note for note in notes if "replaying" in note]


@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize("change", ["node.yaml", lambda engine: engine.apply("node.yaml")])
def test_a_sweeps_cache_notices_a_changed_file(change, tmp_path):
    def longest_wait():
        (run,) = sweep("jobs.csv", policies="fifo", nodes="1x8gpu", at={"10m": change}, cache="cache", processes=1).runs
        return run["queued_max"]

    assert longest_wait() == 540
    (tmp_path / "node.yaml").write_text(NODE.replace("gpu: 8", "gpu: 4"))
    assert longest_wait() == 3540


# --- engine_at ------------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["volcano"])
@pytest.mark.parametrize("policy", POLICIES)
def test_the_engine_says_why_a_job_of_the_results_waits(policy):
    waiting = replay_trace("jobs.csv", "1x8gpu", policy=policy).whole_jobs[1]
    engine = engine_at("jobs.csv", "30m", "1x8gpu", policy=policy)
    assert engine.now == 1800 * SECOND
    assert engine.why(waiting["id"]).state == "waiting"
    engine.run_until(3620 * SECOND)
    assert engine.why(waiting["id"]).state == "running"


def test_why_takes_the_id_of_a_job_whose_name_was_used_before():
    events = trace((0, node("n1"), pod("p", seconds=5)), (20, pod("p", 16)))
    events.insert(2, {"t": 10, "delete": "pod/p"})
    assert (name := replay_trace(events).whole_jobs[1]["id"]).endswith("#2")
    assert engine_at(events, 30).why(name).state == "waiting"


def test_the_engine_has_the_changes_and_outages_up_to_its_time():
    at = {"10m": "node.yaml", "11m": node("later")}
    outages = [{"node": "node-1", "down": 600, "up": 700}]
    engine = engine_at("jobs.csv", "10m", "1x8gpu", at=at, failures=outages, out="run")
    assert list(engine.cluster.nodes) == ["extra"]
    assert not os.path.exists("run")


def test_the_engine_has_the_days_that_the_seed_draws_for_the_whole_trace():
    rows = [{"submit": day * 86400, "duration": 3600, "gpus": day + 1} for day in range(8)]
    for seed in range(3):
        options = {"seed": seed, "resample": "days"}
        first = replay_trace(rows, "1x8gpu", **options).whole_jobs[0]
        assert list(engine_at(rows, 60, "1x8gpu", **options).cluster.jobs) == [f"podgroup/{first['id']}"]


@pytest.mark.parametrize("time", [0, "100d"])
def test_the_time_may_be_the_start_or_after_the_end(time):
    engine = engine_at("jobs.csv", time, "1x8gpu")
    assert (engine.now, len(engine.bindings)) == ((100 * 86400 * SECOND, 0) if time else (0, 1))


@pytest.mark.parametrize(("time", "error"), [("soon", "time: found 'soon'"), ("2h", "leave until out")])
def test_a_bad_time_is_refused(time, error):
    with pytest.raises(GangschedError, match=error):
        engine_at("jobs.csv", time, "1x8gpu", until="1h")


def test_a_copy_keeps_the_grace_period():
    engine = engine_at(trace((0, node("n1"), pod("low", seconds=900))), 10, grace=30)
    engine.save("moment.json")
    reconfigured = engine.fork()
    reconfigured.reconfigure(engine.config)
    for each in (engine.fork(), Engine.load("moment.json"), reconfigured):
        each.apply(make_pod("urgent").priority(9).requests(gpu=8).obj())
        each.run_until(39 * SECOND)
        assert "default/urgent" not in each.bindings
        each.run_until(45 * SECOND)
        assert "default/urgent" in each.bindings


# --- until ----------------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", POLICIES)
def test_until_holds_while_a_service_runs(policy):
    events = [(0, node("n1"), pod("chat")), (600, pod("search"))]
    options = {"policy": policy, "until": "2h", "failures": [{"node": "n1", "down": 5000, "up": 5100}]}
    replay, with_later = (replay_trace(trace(*events, *more), **options) for more in ([], [(9000, node("n2"))]))
    assert replay.summary["end_seconds"] == 7200
    assert (replay.whole_jobs, replay.summary["failures"]) == (with_later.whole_jobs, with_later.summary["failures"])


@pytest.mark.parametrize("objects", [[LOGS], [pod("wide", 16)], [LOGS, pod("wide", 16)]])
def test_daemon_sets_and_waiting_jobs_do_not_extend_a_replay(objects):
    assert replay_trace(trace((0, node("n1")), (5, *objects)), until="2h").summary["end_seconds"] == 5


@pytest.mark.parametrize("full_engine", [False, True])
def test_until_holds_while_a_tables_job_without_an_end_runs(full_engine):
    service = {"app_name": "a", "role": "HN", "gpu_request": 8, "cpu_request": 1, "memory_request": 1}
    service |= {"max_instance_per_node": -1, "scheduled_time": "", "deletion_time": ""}
    rows = [{"instance_sn": f"i{time}", **service, "creation_time": time} for time in (0, 600)]
    options = {"format": "dlrm", "policy": "fifo", "until": "2h", "full_engine": full_engine}
    assert queued(replay_trace(rows, "1x8gpu", **options)) == [0, 6600]
