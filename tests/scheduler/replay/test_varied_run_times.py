"""``--resample chance`` varies each job's run time by up to 1 %, and equally under every policy."""

import pytest

from gangsched import compare, replay_trace
from gangsched.traces.events import Identity, TraceEvent
from gangsched.traces.run_times import with_varied_run_times
from gangsched_framework.durations import DURATION
from gangsched_framework.objects import Pod
from tests.scheduler.replay.traces import HEADER, add, composite, delete, group, node, pod

JOBS = [{"name": f"j{at}", "submit": 0, "duration": 10_000, "gpus": 16} for at in range(6)]


def run_times(trace, nodes=None, seed=1, **options):
    """For each job, how long its pods ran."""
    replay = replay_trace(trace, nodes, seed=seed, resample="chance", quiet=True, **options)
    times = {}
    for row in replay.pods:
        end = row["deleted"] if row["finished"] is None else row["finished"]
        times.setdefault(row["root"], set()).add(round(end - row["bound"], 1))
    return [times[job] for job in sorted(times)]


def test_each_job_and_seed_has_its_own_factor():
    first, second = ([time for (time,) in run_times(JOBS, "12x8gpu", seed)] for seed in (1, 2))
    assert len({*first, *second}) == 12
    assert 9_900 <= min(first + second) < 9_980 < 10_020 < max(first + second) <= 10_100
    assert run_times(JOBS, "12x8gpu", None) == [{10_000}] * 6


@pytest.mark.parametrize("options", [{"policy": "volcano"}, {"policy": "kueue"}, {"policy": "sjf", "gangs": "none"}])
def test_every_policy_gets_the_same_run_times(options):
    assert set().union(*run_times(JOBS, "12x8gpu", **options)) == set().union(
        *run_times(JOBS, "12x8gpu", policy="fifo")
    )


def test_a_tree_keeps_one_duration_whatever_the_order_of_its_objects():
    root = composite("t", 2)
    root["metadata"]["annotations"] = {DURATION: "10000s"}
    objects = pod("a-0", "1", "a", "10000s"), group("a", 1, "t"), root, group("b", 1, "t"), pod("b-0", "1", "b")
    ((time,),) = run_times([HEADER, add(0, node("n")), *(add(0, each) for each in objects)])
    assert 0 < abs(time - 10_000) <= 100


def test_a_workload_is_varied_and_an_end_that_the_trace_gives_is_kept():
    template = {"metadata": {"annotations": {DURATION: "10000s"}}, "spec": pod("p", restartPolicy="Never")["spec"]}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j"}, "spec": {"template": template}}
    events = add(0, node("n")), add(0, job), add(0, pod("service")), delete(20_000, "Pod", "service")
    (of_job,), (of_service,) = run_times([HEADER, *events])
    assert 0 < abs(of_job - 10_000) <= 100
    assert 19_999 <= of_service <= 20_000


@pytest.mark.parametrize("is_history", [False, True])
def test_only_a_historys_service_keeps_its_duration(is_history):
    service = Pod(namespace="default", name="p", uid="1", annotations={DURATION: "1h"}, owner=("ReplicaSet", "web"))
    (event,) = with_varied_run_times([TraceEvent(0, 1, "add", Identity.of(service), service)], 1, is_history=is_history)
    assert (event.obj.annotations[DURATION] == "1h") == is_history


def test_a_gain_that_rests_on_seconds_is_not_repeated_in_every_resample():
    times = (0, 36_000), (100, 30_000), (35_990, 600)
    jobs = [{"submit": submit, "duration": duration, "gpus": 8} for submit, duration in times]
    result = compare(jobs, "1x8gpu", policies=["fifo", "sjf"], seeds=8, quiet=True)
    (effect,) = (each for each in result.effects if each["metric"] == "queued_mean")
    assert effect["range_low"] < 0.9 < 0.97 < effect["range_high"]
