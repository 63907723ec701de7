"""``--resample chance``: a seed decides between tied nodes, and delays the arrivals."""

import json
import random

import pytest
from attrs import evolve

from gangsched import replay_trace
from gangsched.config import SchedulerConfig

JOBS = [{"name": "first", "submit": 0, "duration": 50, "gpus": 1}]


def replay(seed, jobs=JOBS, nodes="4x8gpu", **options):
    return replay_trace(jobs, nodes, seed=seed, resample="chance", check=True, quiet=True, **options)


def busy_jobs():
    draw = random.Random(1)
    sizes = (1, 2, 4, 8, 16)
    return [
        {"name": f"j{at}", "submit": at * 7, "duration": draw.randint(20, 200), "gpus": draw.choice(sizes)}
        for at in range(25)
    ]


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kube", "fifo", "volcano", "kueue"])
def test_any_tied_node_can_win(policy):
    winners = {node for seed in range(12) for node in replay(seed, policy=policy).bindings.values()}
    assert len(winners) == 4
    assert set(replay(None, policy=policy).bindings.values()) == {min(winners)}


@pytest.mark.quick(every=4)
@pytest.mark.parametrize("policy", ["kube", "easy", "volcano", "kueue"])
def test_a_seed_gives_the_same_bindings_without_accelerators(policy, monkeypatch):
    options = {"policy": policy, "mtbf": "20m", "repair": "1m"}
    fast = replay(3, busy_jobs(), **options)
    assert fast.bindings != replay(4, busy_jobs(), **options).bindings
    assert all(job["finished"] is not None for job in fast.jobs)
    settings = SchedulerConfig.settings
    monkeypatch.setattr(SchedulerConfig, "settings", lambda *args, **more: evolve(settings(*args, **more), oracle=True))
    assert replay(3, busy_jobs(), **options).bindings == fast.bindings


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kube", "volcano"])
def test_any_tied_rack_can_win(policy):
    gang = [{**JOBS[0], "gpus": 16, "topology": "rack"}]
    placed = {frozenset(replay(seed, gang, "6x8gpu,rack=2", policy=policy).bindings.values()) for seed in range(12)}
    assert len(placed) == 3


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kube", "fifo", "volcano", "kueue"])
def test_each_job_arrives_whole_and_under_a_second_late(policy):
    def arrivals(seed):
        run = replay(seed, busy_jobs(), policy=policy)
        created = {job["job"]: job["created"] for job in run.jobs}
        assert all(pod["created"] == created[pod["job"]] for pod in run.pods)
        return created

    plain, drawn = arrivals(None), arrivals(1)
    assert all(0 < drawn[job] - plain[job] < 1 for job in plain)
    assert drawn == arrivals(1) != arrivals(2)


def test_no_arrival_is_delayed_beyond_a_deletion(tmp_path):
    pod = {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "a"},
        "spec": {"containers": [{"name": "c", "image": "i"}]},
    }
    lines = [{"gangsched_trace": 1}, {"t": 0, "add": pod}, {"t": 0.001, "delete": {"kind": "Pod", "name": "a"}}]
    (tmp_path / "t.jsonl").write_text("\n".join(map(json.dumps, [*lines, {"t": 0.001, "add": pod}])))
    first, second = replay(1, tmp_path / "t.jsonl", out=tmp_path / "run").pods
    assert first["created"] == first["deleted"] == 0.001 < second["created"]
    assert json.loads((tmp_path / "run/run.json").read_text())["seed"] == 1
