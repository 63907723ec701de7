"""Rows for each queue, effects across resamples, and goals."""

import csv
import json
import math
import random
from pathlib import Path

import pytest

from gangsched import InputError, compare, replay_trace, sweep
from gangsched.experiments.effects import change_text, evidence_text, paired_effect
from gangsched.experiments.figures import Figures, Measured
from gangsched.experiments.finding import finding
from gangsched.experiments.outcome import Outcome
from gangsched.experiments.progress import Heartbeat
from tests import kueue_manifests as kueue
from tests.scheduler.cli.command import gangsched, gangsched_json

DAY = 86_400
URGENT = [
    dict(submit=0, duration=100, gpus=8, priority=1, queue="low"),
    dict(submit=5, duration=20, gpus=8, priority=9, queue="high"),
]


def week(queues=2, jobs=120):
    draw = random.Random(1)
    sizes = (dict(duration=draw.randrange(100, 14_000), gpus=draw.choice([2, 4, 8])) for _ in range(jobs))
    return [dict(submit=draw.randrange(7 * DAY), queue=f"team-{at % queues}", **each) for at, each in enumerate(sizes)]


def native(*events):
    lines = [{"gangsched_trace": 1}, *({"t": time, "add": body} for time, body in events)]
    Path("t.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))
    return "t.jsonl"


def pod(name, **annotations):
    body = kueue.template(8, 5000)
    metadata = {"name": name, "annotations": body["metadata"]["annotations"] | annotations}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": body["spec"]}


def outcome(*runs):
    """Each run is the metrics of its resamples, of which the first also stands for the unchanged trace."""
    resamples = [[Figures(Measured({"never_placed": 0} | metrics), {}) for metrics in run] for run in runs]
    return Outcome("abc"[: len(runs)], [each[0] for each in resamples], resamples, None, ())


# --- effects ----------------------------------------------------------------------------------------------------------


def test_a_policy_against_itself_gives_exactly_one():
    result = compare(week(), "1x8gpu", policies={"a": {"policy": "fifo"}, "b": {"policy": "fifo"}}, seeds=3, quiet=True)
    assert len({row["queued_mean"] for row in result.resamples}) == 3
    for effect in result.effects:
        neutral = int(effect["kind"] == "ratio")
        assert [effect[key] for key in ("estimate", "ci_low", "ci_high", "direction")] == [*[neutral] * 3, None]
    assert result.finding["winner"] is None
    assert "no clear difference" in repr(result)


@pytest.mark.slow
def test_the_interval_is_that_of_scipy_on_the_single_runs():
    stats = pytest.importorskip("scipy.stats")
    result = compare(week(), "1x8gpu", policies=["strict-fifo", "sjf"], seeds=5, processes=2, quiet=True)

    def single(policy, seed):
        run = replay_trace(week(), "1x8gpu", policy=policy, seed=seed, resample="days", quiet=True)
        return run.summary["queued_seconds"]["mean"]

    logs = [math.log(single("sjf", seed) / single("strict-fifo", seed)) for seed in range(1, 6)]
    expected = [math.exp(end) for end in stats.ttest_1samp(logs, 0).confidence_interval()]
    swept = sweep(week(), "1x8gpu", policies=["strict-fifo", "sjf"], seeds=5, resample="days", quiet=True)
    for effects in (result.effects, swept.effects):
        (effect,) = (row for row in effects if row["metric"] == "queued_mean")
        assert [effect["ci_low"], effect["ci_high"]] == pytest.approx(expected, rel=1e-4)
        assert effect["estimate"] == pytest.approx(math.exp(sum(logs) / 5), rel=1e-5)
        assert evidence_text(effect) in repr(swept)
    assert result.finding["winner"] == "sjf"
    with_zero = paired_effect("queued_mean", [0, 10, 30], [50, 70, 75])
    assert [with_zero["ci_low"], with_zero["ci_high"]] == pytest.approx(
        list(stats.ttest_1samp([50, 60, 45], 0).confidence_interval()), rel=1e-4
    )


@pytest.mark.parametrize(
    "before, after, text",
    [
        ([100, 1000, 50], [50, 500, 25], "50% less (95%: 50% to 50% less; less in 3 of 3 resamples)"),
        ([0, 0], [60, 62], "1m 1s more (95%: 48s to 1m 13s more; more in 2 of 2 resamples)"),
        ([100] * 3, [90, 100, 120], "no clear difference (95%: 29% less to 47% more; more in 1 of 3 resamples)"),
        ([0, 0], [1, 1], "no clear difference (95%: 1s to 1s more, but at most 2s; more in 2 of 2 resamples)"),
        ([100, None], [10, 10], "no clear difference (one resample gives no interval)"),
    ],
)
def test_the_words_for_an_effect(before, after, text):
    effect = paired_effect("queued_mean", before, after)
    assert f"{change_text(effect)} ({evidence_text(effect)})" == text


def test_lost_work_is_not_the_best_utilisation():
    plain, busy = [{"gpu_utilisation": 0.5}] * 2, [{"gpu_utilisation": 0.9}] * 2
    assert outcome(plain, busy).best("gpu_utilisation") == 1
    assert outcome(plain, [each | {"gpu_lost": 0.5} for each in busy]).best("gpu_utilisation") is None


def test_a_run_does_not_win_by_leaving_jobs_out():
    slow, fast = [{"queued_mean": 100}] * 2, [{"queued_mean": 10, "never_placed": 2}] * 2
    found = finding(outcome(slow, fast), None)
    assert (found["winner"], found["sentences"][-1]) == (
        None,
        "Jobs that never started skew the times, for better or worse: 2 under b.",
    )


def test_the_winner_beats_each_other_run_and_its_price_is_named():
    a, b, c = ([{"queued_mean": mean, "queued_max": most}] * 2 for mean, most in ((100, 200), (10, 400), (50, 200)))
    found = finding(outcome(a, b, c), None)
    assert (found["winner"], found["sentences"][2]) == ("b", "But its longest time in line is 100% more.")
    assert finding(outcome(a, b, b), None)["winner"] is None


def test_one_run_names_no_winner():
    result = compare(week(), "1x8gpu", policies=["strict-fifo", "sjf"], quiet=True)
    assert (result.finding["winner"], result.effects) == (None, [])
    assert "in this one run" in repr(result)


@pytest.mark.slow
def test_the_report_has_the_effect_the_rows_and_the_goals():
    jobs = [job | {"queue": f"<b>{job['queue']}"} for job in week()]
    asked = dict(by="queue", seeds=4, require="queued_max<=1s", quiet=True)
    result = compare(jobs, "1x8gpu", policies=["strict-fifo", "sjf"], **asked)
    result.write_report("r.html")
    page = Path("r.html").read_text(encoding="utf-8")
    assert all(
        text in page for text in (result.finding["sentences"][0], "<td>&lt;b&gt;team-1</td>", "MISSED", "<mark>")
    )


def test_a_sweep_of_one_policy_compares_its_clusters():
    asked = dict(seeds=2, resample="days", processes=1, quiet=True)
    by_axis = sweep(week(jobs=60), ["1x8gpu", "2x8gpu"], policies="fifo", **asked).effects
    by_policy = sweep(week(jobs=60), policies=["fifo+nodes=1x8gpu", "fifo+nodes=2x8gpu"], **asked).effects
    assert [row["estimate"] for row in by_axis] == [row["estimate"] for row in by_policy]
    assert {(row["against"]["nodes"], row["nodes"]) for row in by_axis + by_policy} == {("1x8gpu", "2x8gpu")}


# --- what the seeds vary ----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("is_native", [False, True])
def test_seeds_that_can_vary_nothing_give_no_interval(is_native):
    trace = native((0, pod("a"))) if is_native else "jobs.csv"
    result = gangsched(
        "compare", trace, "--nodes", "1x8gpu", "--policy", "fifo", "--policy", "sjf", "--seeds", "3", "-j1"
    )
    assert result.stderr.count("the seeds vary only the outages") == result.stderr.count("no interval") == 1
    assert (result.exit_code, "in this one run" in " ".join(result.stdout.split())) == (0, True)


def test_the_seeds_of_a_short_table_vary_only_its_outages():
    jobs = [dict(submit=0, duration=3000, gpus=8), dict(submit=0, duration=500, gpus=1)]
    result = compare(jobs, "1x8gpu", policies=["fifo", "fifo+mtbf=30m+checkpoint=1m"], seeds=3, quiet=True)
    calm, failing = result.resamples[:3], result.resamples[3:]
    assert [row["queued_mean"] for row in calm] == [1500] * 3
    assert len({row["queued_mean"] for row in failing}) > 1
    assert all(row["wait_mean_1_gpus"] and row["wait_mean_5-8_gpus"] == 0 for row in failing)


def test_few_days_get_a_warning_and_resample_is_heeded():
    jobs = [dict(submit=at * DAY, duration=1, gpus=1) for at in range(3)]
    assert "have only 2 orders" in compare(jobs, "1x8gpu", policy="fifo", seeds=3, quiet=True).warnings[-1]
    line = "compare jobs.csv --nodes 2x8gpu --policy fifo --seeds 2 --resample jobs -j1"
    assert [row["resample"] for row in gangsched_json(*line.split())["resamples"]] == ["jobs"] * 2


# --- rows and goals ---------------------------------------------------------------------------------------------------


def test_a_quota_is_judged_for_each_queue():
    Path("jobs.csv").write_text("submit,duration,gpus,queue\n0,1h,4,lab\n0,1h,4,lab\n0,1h,4,web\n")
    Path("nodes.yaml").write_text(json.dumps(kueue.node()))
    for name, gpus in (("small", 4), ("large", 8)):
        objects = [kueue.flavor(), *kueue.queue("lab", gpus), *kueue.queue("web", 4)]
        Path(f"{name}.yaml").write_text("\n---\n".join(map(json.dumps, objects)))

    def judged(before, after, *more):
        policies = (f"--policy=kueue+queues={name}.yaml" for name in (before, after))
        goal = "--require", "queued_p90<=30m"
        return gangsched("compare", "jobs.csv", "--nodes=nodes.yaml", *policies, "--by=queue", *goal, "-j1", *more)

    missed = judged("large", "small")
    assert (missed.exit_code, judged("small", "large").exit_code) == (1, 0)
    assert ["lab", "2", "0s", "1h", "MISSED"] in map(str.split, missed.stdout.splitlines())
    assert missed.stdout.endswith("Goal queued_p90<=30m is MISSED under small.yaml in 1 of 2 rows: lab (1h).\n")
    rows = csv.DictReader(judged("large", "small", "-ocsv").stdout.splitlines())
    assert [(row["value"], row["queued_max"], row["goals_met"]) for row in rows if "small" in row["run"]] == [
        ("", "3600.0", "False"),
        ("lab", "3600.0", "False"),
        ("web", "0.0", "True"),
    ]


@pytest.mark.parametrize("by, column", [("user", "user"), ("vc", "queue"), ("group", "trace_group")])
def test_any_column_of_a_table_gives_rows(by, column):
    jobs = [dict(submit=0, duration=10, gpus=8, user=name, vc=name, group=name) for name in ("x", "y", "y")]
    rows = compare(jobs, "1x8gpu", policy="fifo", columns="queue=vc", by=by, quiet=True).by
    assert [(row["by"], row["value"], row["jobs"], row["queued_mean"]) for row in rows] == [
        (column, "x", 1, 0),
        (column, "y", 2, 15),
    ]


def test_the_columns_of_a_native_trace_and_its_folder_give_rows():
    trace = native((0, pod("a", **{"column.gangsched.dev/user": "x"})), (1, pod("b")))
    assert [row["value"] for row in compare(trace, "1x8gpu", by="user", quiet=True).by] == ["", "x"]
    replay_trace("jobs.csv", "2x8gpu", out="run", quiet=True)
    assert [row["value"] for row in gangsched_json("compare", "run", "--by", "queue")["by"]] == ["blue", "red"]


def test_a_job_that_never_starts_misses_a_goal_on_time():
    goals = ["queued_p50<=1d", "never_placed<=1", "gpu_utilisation>=50%", "cpu_utilisation>=0"]
    result = compare("jobs.csv", "1x8gpu", policy="fifo", by="queue", require=goals, quiet=True)
    assert [(row["value"], row["met"]) for row in result.goals] == [
        *(("blue", False), ("red", True), ("blue", True), ("red", True)),
        *((None, True), (None, False)),
    ]
    assert "blue (jobs that never started: 1)" in repr(result)


@pytest.mark.parametrize(
    "options, met",
    [({}, True), ({"evicted": "lost"}, False), ({"failures": [dict(node="node-1", down=50, up=None)]}, False)],
)
def test_a_job_that_fails_or_never_restarts_misses_a_goal_on_time(options, met):
    replay = replay_trace(URGENT, "1x8gpu", retry="on-release", out="run", quiet=True, **options)
    for run in (replay, "run"):
        result = compare(runs=[run], by="queue", require="queued_max<=1h")
        assert {row["value"]: row["met"] for row in result.goals} == {"high": True, "low": met}


@pytest.mark.parametrize(
    "arguments, message",
    [
        ("--require queued_p95<=2h", "did you mean queued_p9"),
        ("--require zzz<=2h", "one of jobs, never_placed"),
        ("--require wait_mean_8_gpus<=1h", "did you mean wait_mean_5-8_gpus?"),
        ("--require never_placed_1-4_pods<=0", "did you mean never_placed_3-4_pods?"),
        ("--require queued_p90", "in quotes"),
        ("--require queued_p90<2h", "METRIC<=VALUE"),
        ("--require queued_p90<=soon", "a duration such as"),
        ("--require goodput>=80", "a percentage such as 80%"),
        ("--require evictions<=nan", "a number from 0"),
        ("--by qeue", "did you mean queue?"),
        ("--by queue --by gpus", "--by may be given once"),
        ("--seeds 3 --seed 1", "leave out --seed"),
        ("--seeds 1000000000", "too many runs"),
        ("--seeds 3 --resample days", "fewer than two whole days"),
        ("--policy kueue+queues=absent.yaml", "does not exist"),
        ("--policy fifo+nodes=8gpu", "a count and a shape"),
    ],
)
def test_a_bad_question_is_refused_before_the_first_replay(arguments, message):
    result = gangsched("compare", "jobs.csv", "--policy", "fifo", *arguments.split())
    (error,) = result.stderr.splitlines()
    assert (result.exit_code, result.stdout, message in error) == (2, "", True)


def test_a_folder_is_not_resampled():
    replay_trace("jobs.csv", "2x8gpu", out="run", quiet=True)
    with pytest.raises(InputError, match="cannot be resampled"):
        compare("jobs.csv", runs="run", seeds=2)


# --- what is printed --------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("policies", [["fifo", "sjf"], ["fifo", "sjf", "easy", "strict-fifo"]])
def test_200_queues_fit_one_screen(policies):
    result = compare(
        week(200, 200), "2x8gpu", policies=policies, by="queue", seeds=2, require="queued_p90<=1h", quiet=True
    )
    for width in (80, 120):
        lines = result.text(width).splitlines()
        assert len(lines) <= 40
        assert max(map(len, lines)) <= width
        assert sum(line.startswith("team-") and "MISSED" in line for line in lines) == 10
    assert result.text(wide=True).count("\nteam-") == 200


def test_time_in_line_follows_the_released_columns():
    Path("small.csv").write_text("submit,duration,gpus\n0,1,1\n")
    text = gangsched("sweep", "small.csv", "jobs.csv", "--policy", "fifo", "-ocsv", "--per-run", "--no-cache").stdout
    assert text.splitlines()[0].endswith("_gpus,queued_mean,queued_p50,queued_p90,queued_p99,queued_max")


def test_a_long_replay_says_how_far_it_has_come(monkeypatch, capsys):
    times = iter([0, 1, 30, 30, 31])
    monkeypatch.setattr("gangsched.experiments.progress.time", type("Clock", (), {"monotonic": lambda: next(times)}))
    heartbeat = Heartbeat("kube")
    for minutes in (1, 2, 3):
        heartbeat(minutes * 60 * 10**9, 0, 0)
    assert capsys.readouterr().err == "  kube: at 2m of the trace\n"
