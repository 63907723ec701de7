"""Lost GPU time belongs to the job that loses it, and so has rows, effects and goals."""

import csv
import html
from pathlib import Path

import pytest

from gangsched import compare, replay_trace
from gangsched.experiments.judging.figures import Figures

HOUR, DAY = 3600, 86_400
STORED = Path(__file__).parents[3] / "released"
EVICTING = [
    dict(name="long", submit=0, duration=20 * HOUR, gpus=16, priority=1, queue="lab"),
    dict(name="urgent", submit=19 * HOUR, duration=240, gpus=8, priority=9, queue="web"),
]
"""Under kube, the urgent job throws away 19 hours on 16 GPUs. Under fifo it waits."""
CHANGE = dict(policies=["fifo", "kube+on-release"], by="queue", quiet=True)
DOWN = [dict(node="node-1", down=5400, up=6000)]


def lost(jobs):
    return {job["name"]: job["lost_gpu_seconds"] for job in jobs}


@pytest.mark.parametrize(
    ("options", "seconds"),
    [
        ({}, 16 * 19 * HOUR),
        ({"evicted": "lost"}, 16 * 19 * HOUR),
        ({"evicted": "resume", "restart_cost": 60}, 16 * 60),
        ({"policy": "fifo", "failures": DOWN, "checkpoint": "1h"}, 16 * 1800),
        ({"policy": "fifo", "slowdown": "kubernetes.io/hostname=1.5"}, 16 * 10 * HOUR),
        ({"policy": "fifo"}, 0),
    ],
    ids=["eviction", "failed for good", "restart cost", "outage", "slowdown", "none"],
)
def test_the_jobs_account_for_all_lost_time_also_in_a_run_folder(options, seconds):
    replay = replay_trace(EVICTING, "2x8gpu", retry="on-release", out="run", quiet=True, **options)
    assert lost(replay.jobs) == lost(compare(runs="run").runs[0].jobs) == {"long": seconds, "urgent": 0}
    assert sum(pod["lost_gpu_seconds"] for pod in replay.pods) == replay.summary["gpu_seconds"]["lost"] == seconds


def test_a_pod_without_a_group_keeps_the_loss_of_each_of_its_runs():
    jobs = [EVICTING[0] | dict(gpus=8), EVICTING[1]]
    gates = "GenericWorkload=false,TopologyAwareWorkloadScheduling=false,CompositePodGroup=false"
    replay = replay_trace(jobs, "1x8gpu", retry="on-release", feature_gates=gates, out="run", quiet=True)
    for run in (replay, "run"):
        assert [row["lost_gpu_hours"] for row in compare(runs=[run], by="queue").by] == [8 * 19, 0]


def test_a_column_of_the_trace_with_the_same_name_is_not_taken_for_the_loss():
    jobs = [job | dict(lost_gpu_seconds="many") for job in EVICTING]
    replay = replay_trace(jobs, "2x8gpu", retry="on-release", out="run", quiet=True)
    for run in (replay, "run"):
        assert [row["lost_gpu_hours"] for row in compare(runs=[run], by="queue").by] == [304, 0]


def test_the_finding_and_the_short_table_show_lost_work_and_its_queue():
    result = compare(EVICTING, "2x8gpu", require="queued_p90<=1h", **CHANGE)
    verdict, _, loss = result.finding["sentences"][:3]
    assert verdict.endswith(
        'jobs lose 304 more GPU hours of work and the mean delay of queue "lab" grows, which no goal limits. '
        "Under kube+on-release, the mean delay of jobs with 9-16 GPUs grows."
    )
    assert loss == (
        "Lost work goes from 0 GPU hours under fifo to 304 under kube+on-release; "
        "it grows most in queue lab, by 304 GPU hours."
    )
    lines = list(map(str.split, result.text(80).splitlines()))
    assert ["GPU", "hours", "lost", "0.00", "304.00"] in lines
    assert ["lab", "0.00", "304.00"] in lines
    assert "| lab |  | 0.00 | 304.00 |" in result.markdown()


def test_runs_that_lose_nothing_do_not_mention_it():
    assert "lost" not in compare(EVICTING, "2x8gpu", policies=["fifo", "sjf"], by="queue", quiet=True).text().lower()


@pytest.mark.parametrize(("limit", "met"), [("304", True), ("303", False), ("1.2x+10", False)])
def test_a_goal_limits_the_lost_work_of_each_queue(limit, met):
    goals = compare(EVICTING, "2x8gpu", require=f"lost_gpu_hours<={limit}", **CHANGE).goals
    assert [(goal["value"], goal["met"]) for goal in goals] == [("lab", met), ("web", True)]


def test_lost_work_has_a_confidence_interval():
    short = [EVICTING[0] | dict(duration=2 * HOUR), EVICTING[1] | dict(submit=HOUR)]
    jobs = [
        job | dict(name=f"{job['name']}{day}", submit=job["submit"] + day * DAY) for day in range(7) for job in short
    ]
    effects = compare(jobs, "2x8gpu", seeds=2, **CHANGE).effects
    own = {each["value"]: each for each in effects if each["metric"] == "lost_gpu_hours"}
    assert [own[value]["direction"] for value in (None, "lab", "web")] == ["more", "more", None]
    assert own["lab"]["ci_low"] <= own["lab"]["on_trace"] == 7 * 16 <= own["lab"]["ci_high"]


def test_a_folder_that_has_only_the_total_shows_no_loss_for_its_queues():
    replay_trace(EVICTING, "2x8gpu", retry="on-release", out="run", quiet=True)
    Path("run/run.json").write_text(Path("run/run.json").read_text().replace('"tables"', '"unknown"'))
    rows = [row[:-1] for row in csv.reader(Path("run/pods.csv").read_text().splitlines())]
    with Path("run/pods.csv").open("w", newline="") as file:
        csv.writer(file).writerows(rows)
    result = compare(runs="run", by="queue", require="lost_gpu_hours<=1000")
    assert [row["lost_gpu_hours"] for row in (*result.table, *result.by)] == [304, None, None]
    assert not result.goals_met


def test_a_folder_of_the_first_release_shows_no_lost_work_at_all():
    result = compare(runs=STORED / "0.1.0/stored-run-folders/stored/volcano", by="queue")
    assert {row.get("lost_gpu_hours") for row in (*result.table, *result.by)} == {None}


def test_the_figures_in_an_older_sweep_cache_open_without_lost_work():
    figures = Figures.from_document({"days": 0, "rows": [[None, {"jobs": 1, "never_placed": 1}, 0, {}]]})
    assert (figures.metric("lost_gpu_hours"), figures.whole.unserved) == (None, 1)


@pytest.mark.slow
def test_the_report_opens_with_a_failed_check_and_has_the_rows_of_lost_work():
    result = compare(EVICTING, "2x8gpu", require="queued_max<=1s", **CHANGE)
    result.write_report("r.html")
    page = html.unescape(Path("r.html").read_text(encoding="utf-8"))
    assert page.index(result.finding["sentences"][0]) < page.index("<h1>")
    assert "<td>  lab</td><td></td><td>0.00</td><td>304.00</td>" in page
