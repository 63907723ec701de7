"""``replay_trace``: its inputs, its tables, and a reason for all that was not placed."""

import json
import pickle
from datetime import timedelta

import pandas as pd
import pytest

from gangsched import GangschedError, replay_trace
from tests.scheduler.cli.command import gangsched
from tests.scheduler.replay.traces import add, group, node, pod, write

ROWS = [
    {"name": "late", "submit": 20, "duration": 5, "gpus": 1, "queue": None},
    {"name": "early", "submit": 0, "duration": 10, "gpus": 12, "queue": "a"},
]
CONFIG = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}


def test_every_form_of_a_table_gives_the_same_jobs(tmp_path):
    frame = pd.DataFrame(ROWS)
    frame.to_csv(tmp_path / "jobs.csv")
    dated = frame.assign(
        submit=pd.to_datetime(frame.submit, unit="s", origin="2024-01-01"),
        duration=pd.to_timedelta(frame.duration, "s"),
    )
    jobs = replay_trace(ROWS, "2x8gpu").jobs
    assert [(job["name"], job["row"], job["finished"]) for job in jobs] == [("early", 1, 10), ("late", 0, 25)]
    lists = [list(ROWS[0]), *(list(row.values()) for row in ROWS)]
    frames = frame.convert_dtypes(), dated.set_index("submit"), frame.itertuples(index=False), frame.to_dict("list")
    for trace in (*frames, lists, tmp_path / "jobs.csv"):
        assert replay_trace(trace, "2x8gpu").jobs == jobs
    assert replay_trace(frame.itertuples(), "2x8gpu").jobs == [job | {"Index": job["row"]} for job in jobs]


def test_the_tables_join(tmp_path):
    run = replay_trace(ROWS, "2x8gpu", config="examples/philly-fair.yaml", out=tmp_path)
    jobs, pods, queues = map(pd.DataFrame, (run.jobs, run.pods, run.queues))
    assert list(pods.merge(jobs, on="job").name) == ["early", "early", "late"]
    assert list(pods.merge(queues, on="queue").jobs_finished) == [1, 1, 1]
    assert max(row["allocated"] for row in run.shares if row["resource"] == "nvidia.com/gpu") == 12
    assert len(pd.read_csv(tmp_path / "pods.csv").merge(pd.read_csv(tmp_path / "groups.csv"), on="group")) == 3


def test_nodes_and_times_may_be_python_objects(capsys):
    run = replay_trace([{"submit": 0, "duration": 90, "cpu": 1}], [node("n1")], until=timedelta(minutes=1), quiet=True)
    assert (run.bindings, run.summary["end_seconds"]) == ({"default/job-000001-0": "n1"}, 60)
    assert capsys.readouterr().err == ""


@pytest.mark.parametrize(
    "name, value", [("trace", 5), ("trace", []), ("nodes", 8), ("until", -1), ("evicted", "x"), ("format", "native")]
)
def test_a_bad_argument_is_named(name, value):
    with pytest.raises(GangschedError, match=f"^{name}: found"):
        replay_trace(**{"trace": ROWS, name: value})


def test_jobs_of_a_table_go_to_the_only_profile():
    run = replay_trace(ROWS, "2x8gpu", config=CONFIG | {"profiles": [{"schedulerName": "binpack"}]})
    assert run.summary["gangs"]["finished"] == 2


def test_everything_that_is_never_placed_has_its_reason(tmp_path):
    reasons = [
        (pod("wide", cpu="99"), "Insufficient cpu"),
        (pod("gated", schedulingGates=[{"name": "x"}]), "gated by SchedulingGates"),
        (pod("foreign", schedulerName="other"), "schedulerName other"),
        (pod("member", in_group="theirs", schedulerName="other"), "schedulerName other"),
        (pod("orphan", in_group="absent"), "incomplete"),
        (pod("extra", cpu="99", in_group="elastic"), "Insufficient cpu"),
    ]
    first = node("n1"), group("theirs", 1), group("elastic", 1), pod("fits", in_group="elastic")
    events = [*(add(0, each) for each in first), *(add(1, each) for each, _ in reasons)]
    run = replay_trace(write(tmp_path / "t.jsonl", events))
    for row, (_, why) in zip(run.pods[1:], reasons, strict=True):
        assert why in row["why"]
        assert why in repr(run)
    assert (len(run.summary["never_placed"]), len(run.summary["never_placed_pods"])) == (1, 5)


def test_a_replay_in_which_no_time_passes_says_so():
    assert "- (no time passed)" in repr(replay_trace([{"submit": 0, "duration": 1, "gpus": 32}], "2x8gpu"))


def test_bench_has_the_same_limit_on_nodes():
    result = gangsched("bench", "--nodes", "99999999")
    assert (result.exit_code, "200000" in result.stderr) == (2, True)


@pytest.mark.parametrize(
    "command",
    [
        "top queues -o wide -f -",
        "top jobs -o json -f -",
        "run -f -",
        "run --trace -v -f -",
        "explain a -f -",
        "replay - --trace --explain a",
    ],
)
def test_control_characters_never_reach_the_terminal(command):
    manifest = pod("a")
    manifest["metadata"]["annotations"] = {"scheduling.volcano.sh/queue-name": "team\x1b]0;x\x07\x9b"}
    lines = [{"gangsched_trace": 1}, add(0, manifest)] if command.startswith("replay") else [manifest]
    options = "--nodes", "1x8gpu", "-c", "examples/philly-fair.yaml"
    result = gangsched(*command.split(), *options, stdin="\n".join(map(json.dumps, lines)))
    assert "--help" not in result.stderr
    assert not set("\x1b\x07\x9b") & set(result.output)


def trace_of(tmp_path, api, kind, spec, **metadata):
    manifest = {"apiVersion": api, "kind": kind, "metadata": {"name": "x", **metadata}, "spec": spec}
    (tmp_path / "t.jsonl").write_text('{"gangsched_trace": 1}\n' + json.dumps({"t": 0, "add": manifest}))
    return str(tmp_path / "t.jsonl")


TEMPLATE = {"spec": {"containers": [{"name": "c", "image": "x", "resources": {"requests": {"cpu": 1}}}]}}


def test_a_trace_of_skipped_workloads_is_no_success(tmp_path):
    dumped = trace_of(tmp_path, "batch/v1", "Job", {"template": TEMPLATE}, uid="from-a-cluster")
    result = gangsched("replay", dumped, "-o", "json")
    assert result.exit_code == 1
    assert [each["kind"] for each in json.loads(result.stdout)["skipped"]] == ["Job"]


@pytest.mark.parametrize(("gangs", "placed"), [("auto", 2), ("always", 0)])
def test_operator_gangs(tmp_path, gangs, placed):
    spec = {"pytorchReplicaSpecs": {"Worker": {"replicas": 3, "template": TEMPLATE}}}
    trace = trace_of(tmp_path, "kubeflow.org/v1", "PyTorchJob", spec)
    result = gangsched("replay", trace, "--nodes", "1xcpu=2", "--operator-gangs", gangs, "-o", "json")
    assert json.loads(result.stdout)["pods"]["placed"] == placed


@pytest.mark.quick(only=["fifo-0"])
@pytest.mark.parametrize(("policy", "enforced"), [("fifo", 0), ("drf", 1), ("proportion", 1), ("volcano", 1)])
def test_a_capability_is_enforced_or_draws_a_warning(capsys, policy, enforced):
    queue = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": {"name": "a"}}
    run = replay_trace(ROWS, "2x8gpu", policy=policy, queues=[queue | {"spec": {"capability": {"nvidia.com/gpu": 4}}}])
    assert run.summary["gangs"]["never_placed"] == enforced
    assert capsys.readouterr().err.count("is not honoured, because") == 1 - enforced


def test_the_stored_configuration_has_a_profiles_own_percentage_of_placements(tmp_path):
    replay_trace(ROWS, "2x8gpu", config=CONFIG | {"profiles": [{"percentageOfPlacementsToScore": 30}]}, out=tmp_path)
    profiles = json.loads((tmp_path / "config.json").read_text())["profiles"]
    assert profiles["default-scheduler"]["percentageOfPlacementsToScore"] == 30


def test_a_policy_schedules_pods_that_name_another_scheduler(tmp_path):
    lines = [{"gangsched_trace": 1}]
    for time in range(3):
        metadata = {"name": f"p{time}", "annotations": {"gangsched.dev/duration": f"{9 - time}s"}}
        spec = TEMPLATE["spec"] | {"schedulerName": "volcano"}
        lines.append({"t": time, "add": {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}})
    (tmp_path / "t.jsonl").write_text("\n".join(map(json.dumps, lines)))
    jobs = replay_trace(tmp_path / "t.jsonl", "1xcpu=1", policy="sjf").jobs
    assert {job["job"][-2:]: job["placed"] for job in jobs} == {"p0": 0, "p2": 9, "p1": 16}


@pytest.mark.parametrize("policy", ["drf", "volcano"])
def test_a_result_with_shares_crosses_a_process_pool(policy):
    run = replay_trace(ROWS, "2x8gpu", policy=policy)
    copy = pickle.loads(pickle.dumps(run))
    assert run.shares
    assert (copy.summary, copy.jobs, copy.shares) == (run.summary, run.jobs, run.shares)


def test_a_cpu_log_shows_recorded_waits_slowdown_and_its_other_columns(tmp_path):
    header = ["submit", "start", "end", "cpus", "user", "why"]
    rows = [header, [0, 30, 130, 4, "ann", "test"], [10, 200, 205, 2.5, None, "=1"]]
    run = replay_trace(rows, "1xcpu=4", policy="fifo", out=tmp_path, keep="trace_why")
    assert run.summary["recorded"]["waiting_seconds"] == {
        "count": 2,
        "mean": 110,
        "p50": 30,
        "p90": 190,
        "p99": 190,
        "max": 190,
    }
    assert run.summary["bounded_slowdown"] == {"count": 2, "mean": 5.25, "p50": 1, "p90": 9.5, "p99": 9.5, "max": 9.5}
    assert (run.summary["main_resource"], run.summary["main_utilisation"]) == ("cpu", round(412.5 / 420, 6))
    shown = [[job[name] for name in ("cpus", "recorded_wait", "user", "why", "trace_why")] for job in run.jobs]
    assert shown == [[4, 30, "ann", None, "test"], [2.5, 190, None, None, "=1"]]
    assert (tmp_path / "groups.csv").read_text().endswith(",2.5,190,,'=1,default/job-000002,,\n")
    assert "recorded waiting   1m 50s" in repr(run)
    assert "CPU utilisation   98.2% (100.0% until the last arrival)" in repr(run)
    assert "recorded" not in replay_trace(rows, "1xcpu=4", load=2).summary
