"""Comparisons, against figures worked out from the four jobs of conftest.py."""

import csv
import shlex
from pathlib import Path

import numpy as np
import pytest

from gangsched import InputError, compare, replay_trace
from gangsched.experiments.report.page import replay_command
from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.replay.noted import but_never_started
from tests.scheduler.replay.test_replay_trace import TEMPLATE, trace_of

TWO = ("--nodes", "1x8gpu", "--policy", "fifo", "--policy", "strict-fifo")
HEAD = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"
URGENT = [dict(submit=0, duration=100, gpus=8, priority=1), dict(submit=5, duration=2, gpus=8, priority=9)]


def test_metrics_and_the_first_difference():
    document = gangsched_json("compare", "jobs.csv", *TWO, "-j", "2")
    fifo, strict = document["runs"]
    assert (fifo["wait_mean"], strict["wait_mean"]) == (67, 82.333)
    assert (fifo["wait_mean_5-8_gpus"], strict["wait_mean_5-8_gpus"]) == (201, 99)
    assert (fifo["never_placed"], fifo["never_placed_9-16_gpus"], fifo["wait_mean_9-16_gpus"]) == (1, 1, None)
    assert fifo["slowdown_mean"] == pytest.approx((1 + 251 / 50 + 1) / 3)
    assert fifo["gpu_utilisation"] == round(1600 / (8 * 252), 6)
    assert fifo["jain_waiting"] == 0.5
    difference = document["first_difference"]
    assert (difference["job"], difference["time"], difference["decisions"]["strict-fifo"]["time"]) == ("small", 2, 150)
    assert document == compare("jobs.csv", "1x8gpu", policies=["fifo", "strict-fifo"]).document()


def test_table_and_csv_of_a_piped_trace():
    trace = Path("jobs.csv").read_text()
    text = gangsched("compare", "-", *TWO, "-j", "1", "-o", "wide", stdin=trace).stdout
    assert "- (1 never)" in text
    assert "strict-fifo binds it to node-1 at 150 s" in text
    rows = csv.DictReader(gangsched("compare", "-", *TWO, "-j", "1", "-o", "csv", stdin=trace).stdout.splitlines())
    assert [(row["run"], float(row["wait_max"])) for row in rows] == [("fifo", 201), ("strict-fifo", 148)]


def test_each_run_equals_the_replay_that_its_command_names():
    policies = ["kube", "kube+on-release", "easy+GPUSharing", "proportion", "volcano"]
    result = compare("jobs.csv", "1x8gpu", policies=policies, pod_per_gpu=True, seed=0, load=1.5, until="1h")
    assert max(map(len, result.text(70).splitlines())) <= 70
    for run in result.runs:
        replayed = gangsched_json(*shlex.split(replay_command(run.options))[1:])
        assert replayed["decisions_hash"] == run.summary["decisions_hash"]


def test_operator_gangs_reach_the_replay(tmp_path):
    spec = {"pytorchReplicaSpecs": {"Worker": {"replicas": 3, "template": TEMPLATE}}}
    trace = trace_of(tmp_path, "kubeflow.org/v1", "PyTorchJob", spec)
    (run,) = gangsched_json("compare", trace, "--nodes", "1xcpu=2", "--operator-gangs", "always")["runs"]
    assert (run["jobs"], run["never_placed"]) == (1, 1)


def test_a_policy_that_all_policies_replace_is_named():
    notes = []
    compare("jobs.csv", "1x8gpu", policies=["fifo"], policy="sjf", on_note=notes.append)
    assert "policy sjf is not replayed" in notes[0]


@pytest.mark.parametrize("name", ["columns", "feature_gates", "out"])
def test_an_option_of_the_wrong_type_is_named(name):
    with pytest.raises(InputError, match=f"{name}: the value must be"):
        compare("jobs.csv", "1x8gpu", **{name: 5})


def test_several_configurations():
    Path("a.yaml").write_text(HEAD + "retry: on-release\n")
    Path("b.yaml").write_text(HEAD + "podInitialBackoffSeconds: 900\npodMaxBackoffSeconds: 900\n")
    a, b = gangsched_json("compare", "jobs.csv", "--nodes", "1x8gpu", "-c", "a.yaml", "-c", "b.yaml", "-j", "1")["runs"]
    assert (a["run"], b["run"], a["wait_max"]) == ("a.yaml", "b.yaml", 201)
    assert b["wait_max"] > 201


def test_a_job_that_never_fits_is_listed_even_if_the_replay_ends_at_once():
    (run,) = compare(URGENT[:1], "1x4gpu", causes=True).runs
    assert [job["name"] for job, _ in run.longest_waits()] == ["job-000001"]


def test_the_table_counts_the_jobs_behind_its_means():
    result = compare("jobs.csv", "1x8gpu", policies="fifo", until=150)
    assert [result.table[0][key] for key in ("never_placed", "unfinished", "completion_mean")] == [2, 1, 100]
    assert "mean wait, 3-4 GPUs (n=2)" in result.text(wide=True)


def test_a_folder_with_other_arrivals_gets_a_warning():
    replay_trace("jobs.csv", "1x8gpu", out="run")
    assert but_never_started(compare("jobs.csv", "1x8gpu", runs="run").warnings) == []
    assert "not replay the same trace" in compare("jobs.csv", "1x8gpu", runs="run", load=0.5).warnings[0]


@pytest.mark.slow
def test_a_slice_that_starts_late_fills_its_charts():
    Path("late.csv").write_text("submit,duration,gpus\n864000,3000,8\n864001,100,8\n")
    line = ("late.csv", "--nodes", "1x8gpu", "--policy", "fifo")
    assert "warning" not in gangsched("compare", *line, "--report", "r.html").stderr
    assert "Each point is the mean over 10" in Path("r.html").read_text(encoding="utf-8")  # 3,100 s in 300 points
    assert "warning: no job arrived" in gangsched("sweep", *line, "--until", "1d").stderr


def test_an_eviction_is_a_difference():
    result = compare(iter(URGENT), "1x8gpu", policies=["kube", "fifo"])
    assert [row["evictions"] for row in result.table] == [1, 0]
    assert result.table[1]["slowdown_mean"] == (1 + 97 / 10) / 2
    assert repr(result).endswith("kube removes it from node-1 at 5 s\n  fifo lets it run")


@pytest.mark.parametrize(
    "gates", ["", "GenericWorkload=false,TopologyAwareWorkloadScheduling=false,CompositePodGroup=false"]
)
def test_a_folder_equals_its_replay_also_without_the_columns_that_0_1_0_lacked(gates):
    replay = replay_trace(URGENT, "1x8gpu", out="run", queues=[], feature_gates=gates)
    of_delay = ("delay_queued_mean", "delay_below_full_size_mean", "delay_redone_mean", "delay_gpu_weighted")
    for lacking in ((), of_delay):  # today, and 0.1.0
        result = compare(runs={"live": replay, "read": "run"})
        assert {**result.table[0], "run": "read", **dict.fromkeys(lacking)} == result.table[1]
        assert result.first_difference is None
        Path("run/run.json").write_text(Path("run/run.json").read_text().replace('"tables"', '"unknown"'))
        for file, count in ((Path("run/pods.csv"), 8), (Path("run/groups.csv"), 9)):
            lines = file.read_text().replace(",default/", ",").splitlines()
            file.write_text("".join(",".join(line.split(",")[:count]) + "\n" for line in lines))
    assert result.by_size[0]["unit"] == "pods"


@pytest.mark.parametrize(
    "file, old, new, message",
    [
        ("pods.csv", ",100,", ",soon,", "pods.csv:2: finished: found 'soon'"),
        ("groups.csv", ",", ";", "groups.csv:1: found no column group"),
        ("summary.json", '"submitted": 4', '"submitted": 5', "does not have the rows"),
        ("summary.json", "waiting_seconds", "other", "summary.json: the file is not as replay --out writes it"),
        ("run.json", "}", "", "run.json: cannot be read"),
    ],
)
def test_a_damaged_folder_is_refused(file, old, new, message):
    replay_trace("jobs.csv", "1x8gpu", policy="fifo", out="run")
    Path("run", file).write_text(Path("run", file).read_text().replace(old, new))
    result = gangsched("compare", "run")
    assert result.exit_code == 2
    assert message in result.stderr


@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize(
    "line, message",
    [
        ("compare jobs.csv --policy fiffo", "did you mean fifo?"),
        ("compare jobs.csv --policy fifo+sjf", "repeat --policy"),
        ("compare jobs.csv --policy fifo --policy sjf -j 2 --nodes 0x8gpu", "found 0 nodes"),
        ("compare jobs.csv jobs.csv", "sweep takes several"),
        ("compare jobs.csv --nodes 1x8gpu --nodes 2x8gpu", "--nodes may be given once; gangsched sweep"),
        ("sweep jobs.csv --evicted lost --evicted=restart", "--evicted may be given once"),
        ("compare .", "a folder that replay --out wrote"),
        ("compare . --policy sjf", "--policy needs a TRACE"),
        ("compare jobs.csv --report jobs.csv", "ends in .html"),
        ("replay jobs.csv --report jobs.csv/a.html", "a folder that you can write to"),
        ("replay jobs.csv --load nan", "a factor from 0.01"),
        ("sweep jobs.csv --load high", "numbers such as"),
        ("sweep jobs.csv --load 0,8", "a factor from 0.01"),
        ("sweep jobs.csv --seeds 1000000000000", "too many runs"),
        ("sweep jobs.csv absent.csv", "absent.csv: cannot be read"),
        ("sweep jobs.csv --cache jobs.csv", "cannot write to jobs.csv"),
    ],
)
def test_bad_arguments(line, message):
    result = gangsched(*line.split())
    (error,) = result.stderr.removeprefix("replaying under fifo, sjf\n").splitlines()
    assert (result.exit_code, result.stdout) == (2, "")
    assert message in error


def test_the_series_of_the_report():
    from gangsched.experiments.report import charts

    (run,) = compare("jobs.csv", "1x8gpu", policies="strict-fifo").runs
    assert charts.usage(run, np.array([0, 100, 200, 350]), "gpus") == pytest.approx([0.5, 0.75, 0.5], abs=1e-5)
    assert [(job["name"], until) for job, until in run.longest_waits()] == [
        ("huge", 350),
        ("small", 150),
        ("large", 100),
    ]
    started = charts.waiting_cdf([run]).axes[0].lines[0].get_ydata()
    assert (started[0], started[-1]) == (0.25, 0.75)


@pytest.mark.slow
def test_the_report_of_a_replay_has_the_causes_of_why():
    line = ("replay", "jobs.csv", "--nodes", "1x8gpu", "--policy", "fifo", "--why", "large", "--report", "new/r.html")
    (cause,) = gangsched_json(*line)["why"][0]["causes"]
    page = Path("new/r.html").read_text(encoding="utf-8")
    assert f"<td>3m 21s</td><td>100% {cause['cause']}" in page
    assert " ".join(line) in page
    assert page.count("<figure ") == 8


def test_the_main_chart_shows_the_causes_and_who_ran_where():
    from gangsched.experiments.report.cause_chart import causes_over_time

    jobs = [dict(submit=0, duration=100, gpus=gpus, queue=queue) for gpus, queue in ((8, "a"), (4, "b"), (8, "a"))]
    runs = compare(jobs, "2x8gpu", policies="fifo", causes=True).runs
    in_line, idle, where = causes_over_time(runs, ["fifo"], 0, 200).axes
    heights = [axes.collections[0].get_paths()[0].vertices[:, 1].max() for axes in (in_line, idle)]
    assert heights == pytest.approx([1, 4])
    (full, later), (half, empty) = where.images[0].get_array()[:, [0, -1]].tolist()
    assert (later, empty) == (pytest.approx(full), pytest.approx([1, 1, 1]))
    assert half == pytest.approx([(1 + part / 255) / 2 for part in (0xAA, 0x44, 0x99)])


@pytest.mark.slow
def test_a_report_on_folders_of_which_one_has_no_causes():
    for name in ("with", "without"):
        replay_trace("jobs.csv", "1x8gpu", policy="fifo", causes=name == "with", out=name)
    assert gangsched("compare", "with", "without", "--report", "r.html").exit_code == 0
    page = Path("r.html").read_text(encoding="utf-8")
    assert all(text in page for text in ("Not every run has recorded", ">causes not recorded<", ">capacity</text>"))


def test_a_list_of_policies_under_the_singular_keyword_is_replayed_without_a_warning():
    notes, jobs = [], [{"submit": 0, "duration": 60, "gpus": 8}]
    result = compare(jobs, "1x8gpu", policy=["fifo", "sjf"], on_note=notes.append)
    assert [row["run"] for row in result.table] == ["fifo", "sjf"]
    assert not any("not replayed" in note for note in notes)
