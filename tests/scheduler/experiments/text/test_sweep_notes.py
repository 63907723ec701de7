"""What a sweep plans, what it says while it runs, and what it says that it did not judge."""

import json
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest

from gangsched import InputError, ReplayOptions
from gangsched.experiments import sweeps
from gangsched.experiments.running.grid import by_name, grid
from gangsched.experiments.running.progress import Countdown, Heartbeat
from tests import kueue_manifests as kueue
from tests.scheduler.experiments.scripted_dask import sweep_here
from tests.scheduler.experiments.traces import native, pod
from tests.scheduler.traces.histories import Job, written

TWO = [dict(submit=0, duration=100, gpus=8), dict(submit=0, duration=50, gpus=8)]


@pytest.fixture
def swept(monkeypatch):
    return partial(sweep_here, monkeypatch)


def starting(notes, *words):
    return [note for note in notes if note.startswith(words)]


# --- the plan ---------------------------------------------------------------------------------------------------------


def labels(axis, nodes=None, policies=None, loads=1, seeds=None, traces="jobs.csv"):
    points = grid(by_name(traces, "trace"), policies or {"p": ReplayOptions()}, nodes, loads, seeds)
    return [point.labels[axis] for point in points]


@pytest.mark.parametrize(
    "seeds, expected", [(None, [None]), (0, [None]), (1, [1]), (3, [1, 2, 3]), ([7, 0, 7], [7, 0]), ([], [None])]
)
def test_seeds_are_a_count_or_a_list_without_repeats(seeds, expected):
    assert labels("seed", seeds=seeds) == expected


@pytest.mark.parametrize(
    "nodes, expected",
    [
        ("1..3x8gpu", ["1x8gpu", "2x8gpu", "3x8gpu"]),
        ("2..2x8gpu", ["2x8gpu"]),
        ("2..7:2x8gpu", ["2x8gpu", "4x8gpu", "6x8gpu"]),
        ("1..100001:100000x8gpu", ["1x8gpu", "100001x8gpu"]),
        (Path("1..2x8gpu"), ["1..2x8gpu"]),
        (None, [None]),
        ([[]], ["<nodes 1>"]),
        ({"name": ["a", "b"], "gpus": [8, 8]}, ["<nodes 1>"]),
        ({"name": "a", "gpus": 8}, ["<nodes 1>"]),
        ({"small": "1x8gpu", 2: [{"name": "a"}]}, ["small", "2"]),
        ("200000..200001x8gpu", ["200000x8gpu", "200001x8gpu"]),
    ],
)
def test_a_range_of_nodes_gives_a_cluster_for_each_size(nodes, expected):
    assert labels("nodes", nodes) == expected


def test_added_nodes_are_named_after_the_cluster_and_a_count_of_0_is_left_out():
    added = {"p": ReplayOptions(add_nodes=["0..1x8gpu", "2x4gpu"])}
    assert labels("nodes", "1x8gpu", added) == ["1x8gpu + 2x4gpu", "1x8gpu + 1x8gpu + 2x4gpu"]
    assert labels("nodes", None, {"p": ReplayOptions(add_nodes="0..1x8gpu")}) == [None, "+ 1x8gpu"]


def test_a_file_is_no_range_of_nodes():
    Path("1..2x8gpu").touch()
    assert labels("nodes", "1..2x8gpu") == labels("trace", traces="1..2x8gpu") == ["1..2x8gpu"]
    assert labels("trace", traces="1..3x8gpu") == ["1..3x8gpu"]


@pytest.mark.parametrize("text", ["0..2x8gpu", "3..2x8gpu", "1..4:0x8gpu", "1..100001x8gpu", "2..200002:2x8gpu"])
def test_a_range_must_rise_from_one_node_and_be_of_a_sensible_length(text):
    with pytest.raises(InputError) as caught:
        labels("nodes", text)
    expected = "a rising range of at most 100,000 sizes, such as 32..64:8x8gpu"
    assert str(caught.value) == f"--nodes: found {text!r}, but expected {expected}"


def test_a_policy_with_its_own_nodes_names_them_in_its_rows():
    own = {"shape": "2x8gpu", "table": [dict(name="n", gpus=8)], "common": None}
    policies = {name: ReplayOptions(nodes=nodes) for name, nodes in own.items()}
    assert labels("nodes", "1x8gpu", policies) == ["2x8gpu", "<nodes of table>", "1x8gpu"]
    with pytest.raises(InputError, match="given in two ways; either list several clusters"):
        labels("nodes", "1..2x8gpu", policies)


@pytest.mark.parametrize(
    "arguments, message",
    [
        (dict(traces=[]), "found no run, but expected 1 to 100,000"),
        (dict(loads=[]), "found no run, but expected 1 to 100,000"),
        (dict(nodes="1..1001x8gpu", seeds=100), "found too many runs, but expected 1 to 100,000"),
        (
            dict(policies={"p": ReplayOptions(seed=1, out="run")}),
            "a policy has the replay option seed, which a sweep sets itself for each run; remove the option, and use",
        ),
    ],
)
def test_a_grid_that_cannot_be_run_is_refused(arguments, message):
    with pytest.raises(InputError, match=f"^sweep: {message}"):
        labels("seed", **arguments)


@pytest.mark.parametrize(
    "arguments, message",
    [
        (dict(by=["queue"], require="jobs<=9"), "by: found a list, but expected the name of one column"),
        (dict(by="queue"), "--by: the option needs --require, .*, because a sweep uses --by only to judge goals"),
        (dict(require="jobs<=1x", loads=[1, 2]), "compares with the first run, but there is only one"),
        (dict(failures=[dict(node="node-1", down="soon", up=None)]), "soon"),
        (dict(cache="jobs.csv/cache"), "--cache: the sweep cannot write to jobs.csv/cache"),
        (dict(processes=0), "processes: found 0, but expected a whole number from 1"),
        (dict(processes=1.5), "processes: found 1.5, but expected a whole number from 1"),
    ],
)
def test_a_bad_question_is_refused(swept, arguments, message):
    with pytest.raises(InputError, match=message):
        swept(TWO, "1x8gpu", **arguments)


# --- progress ---------------------------------------------------------------------------------------------------------


def test_each_run_is_named_as_it_ends(swept):
    Path("traces").mkdir()
    Path("jobs.csv").rename("traces/jobs.csv")
    _, notes = swept("traces/jobs.csv", "2x8gpu", add_nodes="0..1x4gpu", loads=1.5, seeds=[0])
    assert starting(notes, "runs", "the sweep adds", "[") == [
        "runs: 2",
        "the sweep adds 2 replays of the unchanged trace, for the confidence intervals of the effects",
        "[1/4] jobs.csv, fifo, 2x8gpu, load 1.5, seed 0",
        "[2/4] jobs.csv, fifo, 2x8gpu + 1x4gpu, load 1.5, seed 0",
        "[3/4] jobs.csv, fifo, 2x8gpu, load 1.5",
        "[4/4] jobs.csv, fifo, 2x8gpu + 1x4gpu, load 1.5",
    ]


@pytest.mark.parametrize(
    "arguments, further",
    [
        (dict(seeds=1), []),
        (dict(require="jobs<=9"), []),
        (dict(seeds=1, require="jobs<=9"), ["the sweep adds 1 replay of the unchanged trace, for the goals"]),
    ],
)
def test_the_unchanged_trace_is_replayed_only_for_a_goal_or_an_effect(swept, arguments, further):
    assert starting(swept(TWO, "1x8gpu", **arguments)[1], "the sweep adds") == further


def test_a_repeated_sweep_counts_its_cached_runs_and_repeats_their_warnings(swept):
    late = [job | {"submit": 7200} for job in TWO]
    warning = "no job arrived before the replay ended; --until counts from time 0 of the trace"
    for nodes, cached, ended in (("1x8gpu", 0, 1), ("1..2x8gpu", 1, 1), ("1..2x8gpu", 2, 0)):
        result, notes = swept(late, nodes, until="1h", cache="cache")
        assert notes[0] == f"runs: {cached + ended}, of which {cached} are already in cache"
        run = " (first under 1x8gpu)" if cached else ""
        assert (len(starting(notes, "[")), starting(notes, "warning")) == (ended, [f"warning: {warning}{run}"])
        assert result.warnings == [warning]


def test_a_failed_run_is_named_with_its_error_and_its_files_own_path(swept):
    Path("bad.yaml").write_text("kind: [")
    result, notes = swept(TWO, "1x8gpu", queues="bad.yaml", cache="cache")
    ((_, error),) = [note.split(" FAILED: ") for note in starting(notes, "[1/1] <trace 1>, fifo, 1x8gpu, load 1 ")]
    assert (error[:9], result.runs[0]["error"], list(Path("cache").iterdir())) == ("bad.yaml:", error, [])


@pytest.mark.parametrize("require, failures", [((), 2), ("jobs<=9", 4)])
def test_a_failed_replay_of_the_unchanged_trace_counts_only_if_a_goal_needs_it(swept, require, failures):
    Path("bad.yaml").write_text("kind: [")
    assert len(swept(TWO, "1..2x8gpu", queues="bad.yaml", seeds=1, require=require)[0].failures) == failures


@pytest.fixture
def clock(monkeypatch):
    clock = SimpleNamespace(now=1000, monotonic=lambda: clock.now)
    monkeypatch.setattr("gangsched.experiments.running.progress.time", clock)
    return clock


def test_the_time_that_is_left_is_estimated_from_the_runs_so_far(clock):
    lines = []
    countdown = Countdown(4, lines.append)
    for seconds, error in ((10, None), (50, None), (30, "no memory"), (30, None)):
        clock.now += seconds
        countdown.ended("run", error)
    assert lines == [
        "[1/4] run (about 30s left)",
        "[2/4] run (about 1m left)",
        "[3/4] run FAILED: no memory",
        "[4/4] run",
    ]


def test_a_failure_is_told_even_if_most_runs_are_not(clock):
    lines = []
    countdown = Countdown(9, lines.append, every_run=False)
    countdown.ended("run")
    countdown.ended("run", "no memory")
    assert lines == ["[2/9] run FAILED: no memory"]


def test_a_long_replay_reports_every_20_seconds(clock, capsys):
    heartbeat = Heartbeat("kube")
    for seconds in range(41):
        clock.now = 1000 + seconds
        heartbeat(seconds * 10**9, 0, 0)
    assert capsys.readouterr().err == "  kube: at 20s of the trace\n  kube: at 40s of the trace\n"


# --- the cache --------------------------------------------------------------------------------------------------------


def test_a_cached_run_that_lacks_a_part_is_repeated(swept):
    first, _ = swept(TWO, "2x8gpu", cache="new/cache")
    (file,) = Path("new/cache").iterdir()
    for part in ("notes", "not_judged", "error", "queued_mean"):
        result = json.loads(file.read_text())
        del (result if part in result else result["row"])[part]
        file.write_text(json.dumps(result))
        again, _ = swept(TWO, "2x8gpu", cache="new/cache")
        assert (again.reused, again.runs) == (0, first.runs), part


# --- Kueue's quota ----------------------------------------------------------------------------------------------------

QUOTA = [kueue.kueue("ResourceFlavor", "a"), *kueue.queue("default", 8)]


def advice(share, policy="kueue"):
    return [
        f"under Kueue, new nodes bring no quota, and up to {share} of the time queued is spent waiting for quota; "
        f"try larger quotas with --policy {policy}+queues=FILE"
    ]


@pytest.mark.parametrize(
    "nodes, arguments, expected",
    [
        ("1..2x8gpu", {}, advice("100%")),
        ("1x8gpu", dict(add_nodes="1x8gpu", policy="kueue-topology"), advice("100%", "kueue-topology")),
        ("2x8gpu", {}, []),
        ("1..2x4gpu", {}, []),
    ],
    ids=["two sizes", "added nodes", "one cluster", "too few nodes"],
)
def test_a_sweep_over_nodes_says_if_jobs_wait_for_quota(swept, nodes, arguments, expected):
    result, notes = swept(TWO, nodes, queues=QUOTA, **{"policy": "kueue", "until": 150} | arguments)
    assert [text for text in result.warnings if "no quota" in text] == expected
    assert starting(notes, "warning: under Kueue") == [f"warning: {text}" for text in expected]


@pytest.mark.parametrize("arrival, expected", [(5, advice("5%")), (4, [])])
def test_quota_is_named_from_a_twentieth_of_the_time_in_line(swept, arrival, expected):
    """One job waits 5 s for quota. Another never fits, and waits until the replay ends at 100 s."""
    jobs = [TWO[0] | dict(duration=5), TWO[0] | dict(duration=95), dict(submit=arrival, duration=1, gpus=32)]
    result, _ = swept(jobs, "2..3x8gpu", queues=QUOTA, policy="kueue")
    assert [text for text in result.warnings if "no quota" in text] == expected


def test_the_limit_of_another_scheduler_is_no_quota_of_kueue(swept):
    limited = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": {"name": "default"}}
    limited["spec"] = {"capability": {kueue.GPU: 8}}
    assert swept(TWO, "2..3x8gpu", queues=[limited], policy="proportion", causes=True)[0].warnings == []


# --- not judged -------------------------------------------------------------------------------------------------------

LATER = [*TWO, dict(submit=100, duration=1, gpus=1)]
CUT = (
    "jobs that arrive after 1m are left out, because the replay is cut there, as by --until; "
    "a job that still waits counts as "
    "unserved, also for a goal"
)


@pytest.mark.parametrize(
    "arguments, expected",
    [
        (dict(loads=[1, 2]), f"under load 1: {CUT}"),
        (dict(policy=None, policies={"cut": {}, "whole": {"until": None}}), f"under cut: {CUT}"),
    ],
)
def test_what_only_some_settings_leave_out_names_them_by_what_varies(swept, arguments, expected):
    assert swept(LATER, **{"nodes": "1x8gpu", "until": 60} | arguments)[0].not_judged == [expected]


def test_shares_that_differ_between_settings_become_one_range(swept, monkeypatch):
    shares = iter(["9.5 % of 80 %", "77 % of 80 %", "9.5 % of 70 %"])
    monkeypatch.setattr(sweeps, "not_judged_in", lambda _run: [next(shares), "5% in all", "no share"])
    assert swept(TWO, "1..3x8gpu")[0].not_judged == [
        "under 1x8gpu, 2x8gpu: 9.5 % to 77 % of 80 %",
        "5% in all",
        "no share",
        "under 3x8gpu: 9.5 % of 70 %",
    ]


def test_the_cluster_of_the_trace_is_named_beside_those_with_added_nodes(swept, monkeypatch):
    texts = iter([["a gap"], []])
    monkeypatch.setattr(sweeps, "not_judged_in", lambda _run: next(texts))
    trace = native((0, kueue.node()), (0, pod("a")))
    assert swept(trace, add_nodes="0..1x8gpu")[0].not_judged == ["under no added node: a gap"]


REPEATS = "chance: the seeds changed nothing, so every resample repeats the trace"


@pytest.mark.parametrize(
    "arguments, expected",
    [
        (dict(seeds=1, resample="none", require="jobs<=9"), [REPEATS]),
        (dict(seeds=1, resample="none"), []),
        (dict(seeds=1, resample="chance", require="jobs<=9"), []),
        (dict(require="jobs<=9"), []),
    ],
)
def test_resamples_that_repeat_the_trace_are_no_evidence_for_a_goal(swept, arguments, expected):
    assert swept(TWO, "1x8gpu", **arguments)[0].not_judged == expected


@pytest.mark.parametrize(
    "policies, require, says_so",
    [(["kueue", "fifo"], "jobs<=9", True), (["kueue"], "jobs<=9", False), (["fifo"], (), False)],
)
def test_a_goal_on_kueues_history_under_another_policy_leaves_the_quotas_out(swept, policies, require, says_so):
    history = written([Job("a", "lab", 0, 1, [(0, 10)])], "workloads", Path())
    result, _ = swept(history, "1x8gpu", policy=None, policies=policies, require=require)
    assert ("Kueue's quotas and topology requests apply only under --policy kueue" in result.not_judged) == says_so
