"""Every command gives a seed the same default: it reorders days, or else varies chance or the outages."""

import json
from pathlib import Path

import pytest

from gangsched import compare, replay_trace, sweep
from tests.scheduler.experiments.traces import native, pod

pytestmark = pytest.mark.usefixtures("sweeps_without_workers")

HOUR = 3600


def hourly(hours):
    """No job waits on one node."""
    return [{"submit": hour * HOUR, "duration": 50 * 60, "gpus": 8} for hour in range(hours)]


def swept(trace, **options):
    return sweep({"rows": trace}, "1x8gpu", **{"policies": ["fifo"], "processes": 1, "quiet": True} | options)


@pytest.mark.parametrize(
    ("hours", "options", "resample"),
    [(80, {}, "days"), (80, {"mtbf": "300d"}, "days"), (30, {}, "chance"), (30, {"mtbf": "300d"}, "none")],
)
def test_a_seed_keeps_every_job_and_the_folder_records_the_choice(hours, options, resample):
    run = replay_trace(hourly(hours), "1x8gpu", policy="fifo", seed=1, out="run", quiet=True, **options)
    assert sorted(job["row"] for job in run.whole_jobs) == list(range(hours))
    assert max(job["wait"] for job in run.whole_jobs) == 0
    assert json.loads(Path("run/run.json").read_bytes())["options"]["resample"] == resample


def test_a_sweep_invents_waits_only_if_it_is_asked_to_draw_jobs():
    by_default, drawn = (
        swept(hourly(80), seeds=2, cache="cache"),
        swept(hourly(80), seeds=2, resample="jobs", cache="cache"),
    )
    assert [run["wait_mean"] for run in by_default.runs] == [0, 0]
    assert all(run["wait_mean"] > 600 for run in drawn.runs)


@pytest.mark.parametrize("hours", [30, 80])
def test_a_replay_repeats_the_resample_of_a_sweep_and_of_a_comparison(hours):
    jobs = [job | {"duration": 3000 + 97 * number} for number, job in enumerate(hourly(hours))]
    alone = replay_trace(jobs, "1x8gpu", policy="fifo", seed=2, quiet=True).summary
    assert swept(jobs, seeds=2).runs[1]["decisions_hash"] == alone["decisions_hash"]
    resamples = compare(jobs, "1x8gpu", policy="fifo", seeds=2, quiet=True).resamples
    assert resamples[1]["wait_mean"] == pytest.approx(alone["waiting_seconds"]["mean"])


def test_a_policy_with_outages_meets_the_same_jobs_as_one_without():
    jobs = [{"submit": 600 * number, "duration": 1000, "gpus": 8} for number in range(12)]
    policies = ["fifo", "fifo+mtbf=3000d"]
    assert len({run["wait_mean"] for run in swept(jobs, policies=policies, seeds=2).runs}) == 1
    first, second = compare(jobs, "1x8gpu", policies=policies, seed=1, quiet=True).table
    assert first["wait_mean"] == second["wait_mean"]


def test_an_event_trace_takes_seeds_although_one_policy_draws_nothing():
    result = swept(native((0, pod("a"))), policies=["fifo", "fifo+mtbf=3000d"], seeds=2)
    assert (len(result.runs), result.failures) == (4, [])
