"""Utilisation, the GPU seconds, the nodes' time and the cost begin at the first job."""

import json

import pytest

from gangsched import replay_trace
from gangsched.replay.playing import share_log
from gangsched.replay.results.queue_text import queues_text
from tests.scheduler.why import manifests

HOUR, DAY = 3600, 86_400
FIGURES = (
    "gpu_utilisation",
    "gpu_utilisation_until_last_arrival",
    "utilisation",
    "goodput",
    "gpu_seconds",
    "node_seconds",
    "cost_per_day",
)
NODE = manifests.obj(
    "v1", "Node", "a", status={"allocatable": {"cpu": "8", "memory": "64Gi", "pods": "110", "nvidia.com/gpu": "8"}}
)


def day_from(first):
    return [{"submit": first + hour * HOUR, "duration": HOUR, "gpus": 8, "cpus": 4} for hour in range(24)]


def summary_of(trace, nodes=None, **options):
    return replay_trace(trace, nodes, **{"policy": "fifo", "quiet": True} | options).summary


def pod(name, gpus, duration="1h", cpu=1):
    return manifests.pod(name, gpus, cpu, meta={"annotations": {"gangsched.dev/duration": duration}})


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_day_cut_from_a_trace_has_the_figures_of_that_day(full_engine):
    options = {"nodes": "2x8gpu,model=A", "price": "A=10", "full_engine": full_engine}
    early, late = (summary_of(day_from(first), **options) for first in (0, 10 * DAY))
    assert (early["start_seconds"], late["start_seconds"], late["end_seconds"]) == (0, 10 * DAY, 11 * DAY)
    assert (late["gpu_utilisation"], late["node_seconds"], late["cost_per_day"]) == (0.5, 2 * DAY, 2 * 10 * 24)
    assert {name: late[name] for name in FIGURES} == {name: early[name] for name in FIGURES}
    assert not late.get("warnings")


def test_a_pool_is_paid_from_the_first_job():
    options = {"pool": "1..2x8gpu,model=A", "price": "A=10"}
    early, late = (summary_of(day_from(first), **options) for first in (0, 10 * DAY))
    assert late["cost_per_day"] == early["cost_per_day"] == 10 * 24
    assert late["pools"] == early["pools"]


def test_idle_time_after_the_first_job_counts():
    jobs = [{"submit": DAY + hour * HOUR, "duration": HOUR, "gpus": 8} for hour in (0, 9)]
    assert summary_of(jobs, "1x8gpu")["gpu_utilisation"] == 0.2


def test_gpus_are_idle_while_a_first_job_prepares_on_cpus():
    jobs = [
        {"submit": DAY, "duration": 3 * HOUR, "gpus": 0, "cpus": 4},
        {"submit": DAY + 3 * HOUR, "duration": HOUR, "gpus": 8, "cpus": 4},
    ]
    summary = summary_of(jobs, "1x8gpu")
    assert (summary["start_seconds"], summary["gpu_utilisation"]) == (DAY, 0.25)


@pytest.mark.parametrize(("is_recorded", "start", "used"), [(True, 0, 0.25), (False, 3 * HOUR, 1)])
def test_only_a_recording_has_seen_its_idle_start(is_recorded, start, used):
    header = {"gangsched_trace": 1, "start": "2026-03-01T00:00:00Z", "recorded": is_recorded}
    summary = summary_of([header, {"t": 0, "add": NODE}, {"t": 3 * HOUR, "add": pod("train", 8)}])
    assert (summary["start_seconds"], summary["gpu_utilisation"]) == (start, used)


def test_what_a_daemon_set_used_before_the_first_job_is_left_out():
    template = manifests.template(gpus=0, cpu=2, meta={"labels": {"app": "logs"}}, restartPolicy="Always")
    spec = {"selector": {"matchLabels": {"app": "logs"}}, "template": template}
    daemons = manifests.obj("apps/v1", "DaemonSet", "logs", spec=spec)
    events = [{"t": 0, "add": [NODE, daemons]}, {"t": DAY, "add": pod("train", 8)}]
    summary = summary_of([{"gangsched_trace": 1}, *events])
    assert (summary["start_seconds"], summary["utilisation"]["cpu"]) == (DAY, (2 + 1) / 8)


def ended(name, gpus, day):
    times = {"startedAt": f"2026-01-{day:02}T00:00:00Z", "finishedAt": f"2026-01-{day:02}T01:00:00Z"}
    container = {"name": "main", "state": {"terminated": {"exitCode": 0, **times}}}
    status = {"phase": "Succeeded", "startTime": times["startedAt"], "containerStatuses": [container]}
    listed = manifests.pod(name, gpus, meta={"creationTimestamp": times["startedAt"]}, nodeName="a")
    return listed | {"status": status}


def exported(folder, *pods):
    export = folder / "export.json"
    export.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [NODE, *pods]}))
    return export


def test_an_export_begins_at_its_first_job_with_gpus(tmp_path):
    summary = summary_of(exported(tmp_path, ended("installer", 0, day=1), ended("train", 8, day=21)))
    assert (summary["start_seconds"], summary["gpu_utilisation"]) == (20 * DAY, 1)


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_queues_means_cover_the_same_time(full_engine):
    replay = replay_trace(day_from(10 * DAY), "2x8gpu", policy="drf", quiet=True, full_engine=full_engine)
    queue = replay.summary["queues"]["default"]
    assert (queue["allocated"]["nvidia.com/gpu"], queue["deserved"]["nvidia.com/gpu"]) == (8, 8)
    row = queues_text(replay.figures.queues, "gpu", None, wide=False).splitlines()[1]
    assert row.split()[-3:] == [f"{8 * 24}.0", f"{8 * 24}.0", "0.0"]


@pytest.mark.parametrize("jobs", [1, 40])
def test_they_leave_out_what_a_daemon_set_held_before(jobs, monkeypatch):
    monkeypatch.setattr(share_log, "_BATCH_CELLS", 8)
    template = manifests.template(gpus=0, cpu=2, meta={"labels": {"app": "logs"}}, restartPolicy="Always")
    spec = {"selector": {"matchLabels": {"app": "logs"}}, "template": template}
    events = [{"t": 0, "add": [NODE, manifests.obj("apps/v1", "DaemonSet", "logs", spec=spec)]}]
    events += ({"t": DAY + hour * HOUR, "add": pod(f"p{hour}", 0)} for hour in range(jobs))
    queue = summary_of([{"gangsched_trace": 1}, *events], policy="drf")["queues"]["default"]
    assert queue["allocated"]["cpu"] == queue["deserved"]["cpu"] == 2 + 1


def test_they_leave_out_the_old_pods_of_an_export(tmp_path, monkeypatch):
    monkeypatch.setattr(share_log, "_BATCH_CELLS", 8)
    installers = [ended(f"installer-{day}", 0, day) for day in range(1, 10)]
    summary = summary_of(exported(tmp_path, *installers, ended("train", 8, day=21)), policy="drf")
    held = summary["queues"]["default"]["allocated"]
    assert (held["nvidia.com/gpu"], held["pods"]) == (8, 1)
