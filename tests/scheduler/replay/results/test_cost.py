"""Prices, ``cost_per_day``, and the nodes that ``add_nodes`` adds."""

import pytest

from gangsched import replay_trace
from gangsched_framework.errors import InputError

HOUR = 3600
NODES = [("name", "gpus", "model"), ("a", 8, "NVIDIA-A100-40GB"), ("b", 8, "NVIDIA-A100-80GB"), ("c", 0, "")]


def jobs(*submits, duration=HOUR):
    return [{"submit": submit, "duration": duration, "gpus": 8} for submit in submits]


def play(trace, nodes=None, **options):
    return replay_trace(trace, nodes, **{"policy": "fifo", "quiet": True} | options)


@pytest.mark.parametrize("path", ["job-level", "engine"])
def test_each_node_costs_the_price_of_its_most_exact_model(path):
    replay = play(jobs(0, 10), NODES, price=["A100-80GB=20", "a100=10,cpu=0.5"], full_engine=path == "engine")
    assert (replay.summary["path"], replay.summary["cost_per_day"]) == (path, 24 * 30.5)
    assert "cost per day" in repr(replay)
    assert "732" in repr(replay)


POOL = {"pool": "0..1x8gpu,model=H100", "boot": 600, "scale_down_after": 1800, "price": {"H100": 12}}


def test_a_pool_pays_for_each_node_from_its_order_and_also_for_the_work_after_the_last_arrival():
    replay = play(jobs(0, 24 * HOUR), **POOL)
    first_stay, last_stay = 600 + HOUR + 1800, replay.summary["end_seconds"] - 24 * HOUR
    assert (replay.summary["cost_period_seconds"], last_stay >= 600 + HOUR) == (24 * HOUR, True)
    assert replay.summary["cost_per_day"] == pytest.approx(12 * (first_stay + last_stay) / HOUR, abs=0.1)


HOURLY_JOBS = jobs(*range(0, 8 * HOUR, HOUR), duration=4 * HOUR)
"""They use four nodes at once, and go on for four hours after the last arrival."""


def test_a_pool_costs_no_more_than_its_peak_would_cost_all_the_time():
    price, peak = 25, 4
    assert play(HOURLY_JOBS, pool="0..4x8gpu", price={"gpu": price}).summary["cost_per_day"] == 24 * price * peak


def test_each_pool_is_limited_by_its_own_peak_and_fixed_nodes_come_on_top():
    trace = [job | {"gpu_model": model} for job in jobs(0, HOUR, duration=99 * HOUR) for model in "AB"]
    pools, prices = ["0..9x8gpu,model=A", "0..1x8gpu,model=B"], {"A": 1, "B": 10, "cpu": 100}
    summary = play(trace, "1xcpu=4", pool=pools, price=prices).summary
    assert summary["cost_per_day"] == 24 * (2 * prices["A"] + prices["B"] + prices["cpu"])


@pytest.mark.parametrize("cluster", [{"nodes": "2x8gpu,model=X"}, {"pool": "2..2x8gpu,model=X"}])
def test_fixed_nodes_and_a_pool_s_minimum_cost_the_same_however_long_the_last_job_runs(cluster):
    assert play(jobs(0, HOUR, duration=99 * HOUR), price="X=1", **cluster).summary["cost_per_day"] == 48


def test_after_the_last_arrival_a_pool_pays_only_for_the_nodes_above_its_minimum():
    summary = play(jobs(0, 24 * HOUR, 24 * HOUR), pool="1..2x8gpu", boot=600, price={"gpu": 1}).summary
    hours_of_second_node = (summary["node_seconds"] - summary["end_seconds"]) / HOUR
    assert summary["cost_per_day"] == pytest.approx(24 + hours_of_second_node)
    assert "leaves out" not in str(summary.get("warnings"))


def test_the_cost_covers_the_whole_replay_if_all_jobs_arrive_at_once():
    summary = play(jobs(HOUR, HOUR), **POOL).summary
    assert summary["cost_period_seconds"] == summary["end_seconds"]
    period = summary["end_seconds"] - HOUR
    assert summary["cost_per_day"] == pytest.approx(12 * 24 * summary["node_seconds"] / period)


def test_a_node_that_is_down_is_paid_for():
    outages = [{"node": "node-1", "down": 10, "up": 2 * HOUR}]
    assert play(jobs(0, 3 * HOUR), "2x8gpu,model=X", price="X=1", failures=outages).summary["cost_per_day"] == 48


@pytest.mark.parametrize(
    ("options", "want"),
    [
        ({"nodes": NODES, "price": "A100=10"}, "the node c has no price; add --price cpu=AMOUNT"),
        ({"nodes": "1x8gpu", "price": "cpu=1"}, "the node node-1 has GPUs but no model"),
        ({"nodes": "1x8gpu,model=A", "pool": "0..1x8gpu,model=B", "price": "A=1"}, "add --price B=AMOUNT"),
        ({"nodes": "1x8gpu,model=A", "add_nodes": "0x8gpu,model=B", "price": "A=1"}, "add --price B=AMOUNT"),
        ({"price": ["A=1", "a=2"]}, "a is given twice"),
        *(({"price": text}, "MODEL=AMOUNT") for text in ("A=0", "A=-1", "A=nan", "A=inf", "A=$5", "5", {"A": True})),
        ({"add_nodes": "0..2x8gpu"}, "a sweep also takes a range"),
        ({"add_nodes": "2x8gpus"}, "--add-nodes"),
    ],
)
def test_a_bad_or_missing_price_is_an_error_before_the_first_event(options, want):
    with pytest.raises(InputError, match=want):
        play(jobs(0), **options, on_progress=lambda *_: pytest.fail("the replay has begun"))


def test_added_nodes_leave_the_others_their_names():
    replay = play(jobs(0, 0, 0), "1x8gpu", add_nodes=["0x4gpu", "10x8gpu"])
    assert sorted(replay.bindings.values()) == ["node-1", "node-added-2-01", "node-added-2-02"]


@pytest.mark.parametrize(("shape", "warns"), [("1x8gpu", True), ("1x8gpu,partition=gpu", False)])
def test_added_nodes_that_no_job_may_use_draw_a_warning(shape, warns):
    trace = [job | {"partition": "gpu"} for job in jobs(0, 0, 0)]
    warnings = play(trace, "1x8gpu,partition=gpu", add_nodes=shape).summary.get("warnings", [])
    assert any("no pod ran on an added node" in text for text in warnings) == warns


def test_gpu_stands_for_the_nodes_without_a_model():
    replay = play(jobs(0, 0), "1x8gpu", add_nodes="1x8gpu,model=H100", price="gpu=1,H100=10", speed="gpu=0.5")
    assert replay.summary["cost_per_day"] == 24 * 11
    assert sorted(job["duration"] for job in replay.jobs) == [HOUR, 2 * HOUR]


@pytest.mark.parametrize("full_engine", [False, True])
@pytest.mark.parametrize(
    ("job", "nodes", "added"),
    [
        ({"gpus": 8, "gpu_model": "A100"}, "2x8gpu,model=NVIDIA-A100-SXM4", "1x8gpu,model=A100"),
        ({"gpus": 8, "gpu_model": "A100"}, "2x8gpu", "1x8gpu,model=H100"),
        ({"gpus": 8, "partition": "old"}, "2x8gpu", "1x8gpu,partition=new"),
        ({"gpus": 8}, "4x4gpu", "1x8gpu"),
        ({"cpus": 64}, "4xcpu=32", "1xcpu=64"),
    ],
)
def test_an_added_node_takes_no_other_node_away_from_a_job(job, nodes, added, full_engine):
    trace = [{"submit": 0, "duration": HOUR, **job}] * 3
    assert [job["wait"] for job in play(trace, nodes, add_nodes=added, full_engine=full_engine).jobs] == [0, 0, 0]


def test_a_job_that_needs_the_added_nodes_is_split_for_them_too():
    assert play([{"submit": 0, "duration": 1, "gpus": 12}], "1x4gpu", add_nodes="1x8gpu").jobs[0]["wait"] == 0


@pytest.mark.parametrize(
    ("nodes", "shape", "cpus", "defaults"),
    [
        ("1x8gpu,cpu=32,memory=256Gi", "0x8gpu", 4, "cpu=96,memory=768Gi"),
        ("1x8gpu,cpu=224,memory=2Ti", "1x8gpu,cpu=64", 4, "memory=768Gi"),
        ("1x8gpu,cpu=95,memory=750Gi", "1x8gpu", 4, None),
        ("1x8gpu,cpu=32,memory=256Gi", "1x8gpu", 0, None),
    ],
)
def test_a_default_size_unlike_that_of_the_cluster_s_nodes_draws_a_warning(nodes, shape, cpus, defaults):
    warnings = play([jobs(0)[0] | {"cpus": cpus}], nodes, add_nodes=shape).summary.get("warnings", [])
    named = [text.split(" gets ")[1].split()[0] for text in warnings if "by default" in text]
    assert named == ([defaults] if defaults else [])
