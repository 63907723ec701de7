"""A list of Jobs is resampled as the table of the same jobs is."""

import json
import random
from datetime import UTC, datetime
from pathlib import Path

import pytest

from gangsched import compare, replay_trace
from tests.scheduler.replay import test_job_list as listed

_DRAW = random.Random(2)
ROWS = [
    dict(name=f"j{at}", submit=submit, duration=_DRAW.randrange(1000, 40_000), gpus=8)
    for at, submit in enumerate([0, *sorted(_DRAW.sample(range(1, 5 * 86_400), 19))])
]


@pytest.fixture(autouse=True)
def times_over_days(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(listed, "at", lambda at: f"{datetime.fromtimestamp(1.8e9 + at, UTC):%Y-%m-%dT%H:%M:%SZ}")


def job_with_pods(name, submit, duration, pods=1, **_):
    members = [listed.pod(f"{name}-{at}", submit + 1, submit + 9, submit + 9 + duration) for at in range(pods)]
    return [listed.job(name, submit, parallelism=pods), *members]


def saved(items):
    Path("list.json").write_text(json.dumps({"apiVersion": "v1", "items": items, "kind": "List"}))
    return "list.json"


def times(trace, nodes="1x8gpu", **options):
    jobs = replay_trace(trace, nodes, policy="fifo", quiet=True, **options).jobs
    return sorted((job["created"], job["wait"], job["queued"], job["finished"]) for job in jobs)


@pytest.mark.quick(only=["options0", "options3"])
@pytest.mark.parametrize("options", [{}, {"seed": 1, "resample": "days"}, {"seed": 2, "resample": "days"}, {"seed": 3}])
def test_a_list_gives_the_waits_of_its_table(options):
    of_list = times(saved([each for row in ROWS for each in job_with_pods(**row)]), **options)
    assert of_list == times(ROWS, **options)
    assert (of_list == times(ROWS)) == (not options)


def test_a_native_trace_gives_the_waits_of_its_table():
    events = []
    for row in ROWS:
        container = {"name": "main", "image": "work", "resources": {"limits": {"nvidia.com/gpu": "8"}}}
        metadata = {"name": row["name"], "annotations": {"gangsched.dev/duration": f"{row['duration']}s"}}
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}
        events.append({"t": row["submit"], "add": pod})
    Path("t.jsonl").write_text("".join(json.dumps(line) + "\n" for line in [{"gangsched_trace": 1}, *events]))
    assert times("t.jsonl") == times(ROWS)


def test_a_copy_has_its_own_group_and_keeps_its_queue():
    items = []
    for row in ROWS[:6]:
        name, (_, *pods) = row["name"], job_with_pods(**row, pods=2)
        for pod in pods:
            del pod["metadata"]["ownerReferences"]
            pod["metadata"]["annotations"] = {"scheduling.k8s.io/group-name": name}
        group = {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "PodGroup"}
        items += [group | {"metadata": listed.metadata(name, row["submit"]), "spec": {"minMember": 2, "queue": name}}]
        items += pods
    jobs = replay_trace(saved(items), "2x8gpu", policy="fifo", seed=1, resample="jobs", quiet=True).jobs
    drawn = replay_trace(ROWS[:6], "1x8gpu", policy="fifo", seed=1, resample="jobs", quiet=True).jobs
    assert len({job["name"] for job in drawn}) < 6
    assert [(job["queue"], job["pods"], job["recorded_wait"]) for job in jobs] == [
        (job["name"], 2, None) for job in drawn
    ]
    assert all(job["finished"] for job in jobs)


def test_seeds_compare_policies_on_a_list():
    trace = saved([each for row in ROWS for each in job_with_pods(**row)])
    of_list, of_table = (
        compare(each, "1x8gpu", policies=["fifo", "sjf"], seeds=2, quiet=True) for each in (trace, ROWS)
    )
    assert [row["queued_mean"] for row in of_list.resamples] == [row["queued_mean"] for row in of_table.resamples]


def test_with_outages_a_seed_moves_the_jobs_of_a_list_as_it_does_without():
    trace = saved([each for row in ROWS for each in job_with_pods(**row)])
    assert times(trace, seed=3, mtbf="9000d") == times(trace, seed=3, resample="days") != times(trace)
    assert times(trace, seed=3, mtbf="9000d", resample="none") == times(trace)


def without_gpus(name, submit):
    job, pod = job_with_pods(name, submit, 60)
    pod["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1"}}
    return [job, pod]


def arrivals(items, **options):
    replay = replay_trace(saved(items), "1x8gpu", policy="fifo", quiet=True, **options)
    return sorted(job["created"] for job in replay.jobs)


@pytest.mark.parametrize("options", [{"seed": 1}, {"seed": 2, "resample": "days", "load": 2}])
def test_an_old_pod_adds_no_empty_days_to_a_resample(options):
    age = 100 * 86_400 + 600
    jobs = [each for row in ROWS for each in job_with_pods(**row)]
    later_by = age // options.get("load", 1)
    expected = [0, *(time + later_by for time in arrivals(jobs, **options))]
    assert arrivals([*without_gpus("install", -age), *jobs], **options) == expected


def test_one_late_gpu_job_does_not_fix_the_days_of_a_cpu_cluster():
    items = [each for row in ROWS for each in without_gpus(row["name"], row["submit"])]
    items += job_with_pods("late", 5 * 86_400, 60)
    assert arrivals(items, seed=1, resample="days") != arrivals(items)


def test_the_default_resample_reorders_the_days_before_until():
    items = [each for row in ROWS for each in job_with_pods(**row)]
    assert arrivals(items, seed=1, until="4d") == arrivals(items, seed=1, until="4d", resample="days")
