"""The time that queues hold beyond what they deserve: in a replay's summary, and as a metric."""

from __future__ import annotations

import json
from itertools import pairwise

import pytest

from gangsched import Engine, compare, replay_trace, sweep
from gangsched.experiments.judging.figures import Figures
from gangsched.experiments.run import Run
from gangsched.replay.playing import share_log
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_node, make_pod

GPU, HOUR, DAY = "nvidia.com/gpu", 3600, 86400


def one_day(day=0, hours=1, **amount):
    """Vision fills the node with four jobs in two rounds, and speech asks for its half after ten minutes."""
    job = {"duration": hours * HOUR, **(amount or {"gpus": 4})}
    jobs = [{**job, "submit": day * DAY, "queue": "vision"} for _ in range(4)]
    return [*jobs, {**job, "submit": day * DAY + 600, "queue": "speech"}]


def recount(run, resource):
    """The excess of each queue, from the table of shares."""
    times = sorted({row["time"] for row in run.shares})
    lengths = {time: later - time for time, later in pairwise(times)}
    excess = dict.fromkeys(run.summary["queues"], 0)
    for row in run.shares:
        if row["resource"] == resource:
            excess[row["queue"]] += max(0, row["allocated"] - row["deserved"]) * lengths.get(row["time"], 0)
    return excess


@pytest.mark.parametrize("full_engine", [False, True])
@pytest.mark.parametrize("policy, wait", [("fifo", 6600), ("drf", 3000)])
def test_the_excess_grows_with_the_other_queues_wait(policy, wait, full_engine):
    run = replay_trace(one_day(), "1x8gpu", policy=policy, queues=[], full_engine=full_engine, quiet=True)
    summary = run.summary
    assert summary["excess_gpu_seconds"] == summary["excess_seconds"][GPU] == 4 * wait
    by_queue = {name: queue["excess_gpu_seconds"] for name, queue in summary["queues"].items()}
    assert by_queue == {"speech": 0, "vision": 4 * wait}


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kube", "sjf", "proportion", "hdrf", "volcano", "kueue"])
def test_every_policy_has_the_excess_of_its_shares(policy):
    run = replay_trace(one_day(), "1x8gpu", policy=policy, queues=[], quiet=True)
    by_queue = {name: queue["excess_gpu_seconds"] for name, queue in run.summary["queues"].items()}
    assert by_queue == pytest.approx(recount(run, GPU))
    assert run.summary["excess_gpu_seconds"] == pytest.approx(sum(by_queue.values()))


def test_weights_and_the_end_of_the_replay_count():
    queues = [Queue("vision", weight=3), Queue("speech")]
    run = replay_trace(one_day(), "1x8gpu", policy="fifo", queues=queues, until="30m", quiet=True)
    assert run.summary["excess_gpu_seconds"] == (8 - 6) * 1200


def test_each_day_is_left_out_once_whatever_the_batches_and_samples(monkeypatch):
    monkeypatch.setattr(share_log, "MOST_SAMPLES", 4)
    monkeypatch.setattr(share_log, "_BATCH_CELLS", 5)
    rows = [*one_day(0), *one_day(2, hours=2), {"submit": 3 * DAY, "duration": 1, "gpus": 1, "queue": "speech"}]
    run = Run.of("fifo", {}, replay_trace(rows, "1x8gpu", policy="fifo", queues=[], quiet=True), only_figures=True)
    first, third = 4 * 6600, 4 * 13800
    without_day = Figures.of(run, None, with_days=True).whole.without_day["excess_gpu_seconds"]
    assert without_day == {0: third * 1.5, 1: (first + third) * 1.5, 2: first * 1.5}


def test_compare_gives_the_excess_an_interval_and_goals():
    rows = [row for day in range(6) for row in one_day(day, hours=1 + day % 2)]
    goals = ["excess_gpu_seconds<=0.5x", "excess_gpu_seconds<=30h"]
    result = compare(rows, "1x8gpu", policies=["fifo", "drf"], seeds=2, require=goals, processes=1, quiet=True)
    assert [row["excess_gpu_seconds"] for row in result.table] == [12 * (6600 + 13800), 12 * (3000 + 6600)]
    (effect,) = (each for each in result.effects if each["metric"] == "excess_gpu_seconds")
    assert effect["direction"] == "less"
    assert effect["ci_low"] < effect["on_trace"] < effect["ci_high"] < 0.5
    assert [(goal["limit"], goal["met"]) for goal in result.goals] == [(122400, True), (30 * HOUR, False)]


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_sweep_without_gpus_has_the_excess_of_cpus():
    node = make_node("n").capacity(cpu=8, pods=110).obj()
    result = sweep([one_day(cpus=4, gpus=0)], [[node]], policies=["fifo", "drf"], processes=1, quiet=True)
    assert [row["excess_cpu_seconds"] for row in result.runs] == [4 * 6600, 4 * 3000]
    assert not any("excess_gpu_seconds" in row for row in result.runs)


def test_jobs_without_gpus_get_no_row_that_calls_them_fair_in_gpus():
    result = compare(one_day(cpus=48, gpus=0), "1x8gpu", policies=["fifo", "drf"], processes=1, quiet=True)
    assert "excess CPU hours" in str(result)
    assert "excess GPU hours" not in str(result)


def test_a_narrow_table_keeps_every_word_of_the_excess():
    result = compare(one_day(), "1x8gpu", policies=["fifo", "drf", "proportion"], processes=1, quiet=True)
    lines = result.text(width=80).splitlines()
    assert max(map(len, lines)) <= 80
    assert "excess GPU hours (less is fairer) 7.3 3.3" in " ".join(" ".join(lines).split())


def test_a_folder_without_the_excess_says_so_and_meets_no_goal(tmp_path):
    for name in ("new", "old"):
        replay_trace(one_day(), "1x8gpu", policy="drf", out=tmp_path / name, quiet=True)
    file = tmp_path / "old/summary.json"
    file.write_text(json.dumps({k: v for k, v in json.loads(file.read_text()).items() if "excess" not in k}))
    result = compare(runs=[tmp_path / "new", tmp_path / "old"], require="excess_gpu_seconds<=100h", quiet=True)
    assert [row["excess_gpu_seconds"] for row in result.table] == [12000, None]
    assert not result.goals_met
    assert "does not record the excess" in str(result.not_judged)


@pytest.mark.quick(only=["drf"])
@pytest.mark.parametrize("policy", ["drf", "fifo", "volcano"])
def test_the_engine_gives_each_queues_dominant_share(policy):
    engine = Engine(policy=policy)
    engine.apply(make_node("n").capacity(gpu=8, cpu=100, pods=110).obj(), Queue("a", weight=2), Queue("b"), Queue("c"))
    for queue, requests in (("a", {"cpu": 20, "gpu": 1}), ("b", {"gpu": 3})):
        pod = make_pod(queue).requests(**requests).annotation(QUEUE_NAME, queue)
        engine.apply(pod.scheduler("volcano" if policy == "volcano" else "default-scheduler").obj())
    engine.run()
    shares = {queue.name: (queue.dominant_share, queue.dominant) for queue in engine.shares().queues}
    assert [shares[name] for name in "abc"] == [(0.2, "cpu"), (0.375, GPU), (0, "")]


@pytest.mark.quick(only=["False"])
@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize("full_engine", [False, True])
def test_excesses_by_two_rules_are_not_judged(full_engine):
    def in_department(name):
        paths = {"volcano.sh/hierarchy": f"root/lab/{name}", "volcano.sh/hierarchy-weights": "1/1/1"}
        return Queue(name, annotations=paths)

    def caveats(call, queues, *policies):
        result = call(one_day(), "1x8gpu", policies=policies, queues=queues, full_engine=full_engine, quiet=True)
        return [text.partition(" deserves ")[2] for text in result.not_judged if "fairer" in text]

    nested = [in_department("vision"), in_department("speech")]
    assert caveats(compare, nested, "drf", "hdrf") == ["(Proportion's under drf; HDRF's under hdrf)"]
    assert caveats(sweep, nested, "drf", "hdrf") == ["(Proportion's under drf; HDRF's under hdrf)"]
    assert caveats(compare, [], "drf", "drf+Capacity") == ["(Proportion's under drf; Capacity's under drf+Capacity)"]
    assert caveats(compare, [], "drf", "hdrf") == caveats(compare, nested, "fifo", "proportion") == []
