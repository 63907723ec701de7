"""A comparison goes by the delay if that differs from the time queued, and calls no negligible change a rise."""

import csv
import json

import pytest
from attrs import evolve

from gangsched import compare, replay_trace, sweep
from gangsched.experiments.old_definitions import NO_DELAY
from gangsched.experiments.text.finding import finding
from gangsched.experiments.text.tables import verdict_evidence
from tests.scheduler.experiments.given_results import figures, outcome

LONG = {"queue": "research", "submit": 0, "duration": "4h", "gpus": 4}
JOBS = [LONG, LONG, {"queue": "product", "submit": 10800, "duration": "10m", "gpus": 4}]
POLICIES = ["drf", "drf+Reclaim"]
"""Reclaim saves the short job an hour, and restarts a job that has run for three."""


def compared(**options):
    return compare(JOBS, "1x8gpu", policies=POLICIES, quiet=True, **options)


def lines_of(text):
    return [" ".join(line.split()) for line in text.splitlines()]


def test_redone_work_turns_the_verdict():
    result = compared(by="queue")
    lines = lines_of(result.text())
    assert result.finding["metric"] == "delay_mean"
    assert " ".join(lines[:2]) == (
        "In this one replay, drf+Reclaim raises the mean delay against drf, "
        'but the mean delay of queue "product" falls.'
    )
    assert lines[2].startswith("Delay is time lost to queuing, redone work and missing pods.")
    assert lines[6:13] == [
        "delay, mean 3 20m 1h 3m",
        "change +217%",
        "of which queued 20m 3m 20s",
        "of which redone 0s 1h",
        "delay, mean, by queue",
        "product 1 1h 0s",
        "research 2 0s 1h 35m",
    ]
    assert 'Under drf+Reclaim, the mean delay of queue "research" grows from 0s to 1h 35m.' in lines
    assert any(line.startswith("GPU hours lost") for line in lines)
    assert not any(line.startswith(("wait", "completion", "time queued")) for line in lines)
    assert {"wait, mean 20m 0s", "of which below full size 0s 0s"} <= set(lines_of(result.text(wide=True)))


def test_a_delay_that_is_all_time_queued_is_never_named(tmp_path):
    result = compared(evicted="resume")
    result.write_report(tmp_path / "r.html")
    texts = result.text(), result.text(wide=True), result.markdown(), (tmp_path / "r.html").read_text()
    assert (result.finding["metric"], result.table[1]["delay_mean"]) == ("queued_mean", 200)
    assert not any("delay" in text.lower() for text in (*texts, json.dumps(result.finding)))


def test_the_report_goes_by_the_delay(tmp_path):
    compared().write_report(tmp_path / "r.html")
    page = (tmp_path / "r.html").read_text()
    assert "<h1>Are jobs delayed less under drf+Reclaim than under drf?</h1>" in page
    assert page.partition('<table class="effects"')[2].partition("<td>")[2].startswith("delay, mean")
    assert "<h2>How long jobs are delayed</h2>" in page


def test_goals_keep_their_meaning_and_a_pass_names_the_delay_that_they_leave_out():
    of_queued, of_delay = (compared(require=f"{time}_mean<=1h", by="queue") for time in ("queued", "delay"))
    assert (of_queued.goals_met, of_delay.goals_met) == (True, False)
    assert of_queued.finding["sentences"][0].endswith(
        'the mean delay of queue "research" grows, which no goal limits. '
        "Under drf+Reclaim, the delay weighted by GPUs grows."
    )
    assert "delay, mean 20m 1h 3m" in lines_of(of_queued.text())


def test_the_winner_follows_the_delay():
    sooner, later = figures(queued_mean=60, delay_mean=600), figures(queued_mean=120, delay_mean=300)
    assert finding(outcome(sooner, later, seeds=3), None)["winner"] == "b"


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_sweep_goes_by_the_delay():
    text = sweep([JOBS], "1x8gpu", policies=POLICIES, processes=1, quiet=True).text()
    assert lines_of(text)[0].startswith("POLICY RUNS MEAN DELAY P90 DELAY")
    assert lines_of(text)[2].startswith("drf+Reclaim 1 1h 3m 3h 10m")


def test_a_run_folder_keeps_the_delay_and_an_old_one_has_none(tmp_path):
    rows, folders = [job | {"delay": "7"} for job in JOBS], [tmp_path / "plain", tmp_path / "reclaim"]
    for folder, plugins in zip(folders, ([], ["Reclaim"]), strict=True):
        replay_trace(rows, "1x8gpu", policy="drf", plugins=plugins, out=folder, quiet=True)
    assert [row["delay_mean"] for row in compare(runs=folders, by="queue").by] == [3600, 0, 0, 5700]

    summary = json.loads((folders[0] / "summary.json").read_text())
    del summary["delay_seconds"]
    (folders[0] / "summary.json").write_text(json.dumps(summary))
    table = list(csv.reader((folders[0] / "whole_jobs.csv").read_text().splitlines()))
    (folders[0] / "whole_jobs.csv").write_text("".join(",".join(row[:-3]) + "\n" for row in table))
    mixed = compare(runs=folders, require="delay_mean<=9x")
    assert ([row["delay_mean"] for row in mixed.table], mixed.finding["metric"]) == ([None, 3800], "queued_mean")
    assert (mixed.goals_met, any(text.endswith(NO_DELAY) for text in mixed.not_judged)) == (False, True)


@pytest.mark.parametrize(("seeds", "words"), [(0, "about the same"), (3, "no clear difference")])
def test_seconds_in_hours_are_no_rise(seeds, words):
    before, after = (figures(by={"q": {"queued_mean": time}}, queued_mean=time) for time in (5400, 5430))
    found = finding(outcome(before, after, by="queue", seeds=seeds), None)
    assert (words in found["sentences"][0], found["winner"]) == (True, None)
    assert "grows" not in " ".join(found["sentences"])


def test_times_that_print_alike_give_way_to_their_difference():
    before, after = (figures(by={"q": {"queued_mean": time}}, queued_mean=time) for time in (86_400, 89_400))
    result = outcome(before, after, by="queue", require="queued_mean<=1x")
    assert 'Under b, the mean time queued of queue "q" grows by 50m.' in finding(result, None)["sentences"]
    assert verdict_evidence(result.verdicts[0]) == "1d, which misses the limit by 50m"


def test_the_runs_that_need_a_longer_trace_share_a_sentence():
    def varying(mean):
        own = figures(by={"x": {}, "y": {}}, queued_mean=mean)
        return evolve(own, whole=own.whole._replace(without_day={"queued_mean": {0: mean, 1: mean, 2: 110}}))

    sentences = finding(outcome(figures(queued_mean=100), varying(50), varying(70), seeds=2), None)["sentences"]
    (doubt,) = (each for each in sentences if each.startswith("Unclear"))
    assert doubt.startswith("Unclear overall for b and c: each needs at least ")
