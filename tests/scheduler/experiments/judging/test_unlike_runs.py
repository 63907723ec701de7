"""No verdict rests on jobs that only one run has, or on nodes that its cost leaves out."""

import json

import pytest

from gangsched import compare, replay_trace, sweep
from gangsched.experiments.judging.figures import Figures, Measured
from gangsched.experiments.judging.outcome import Outcome
from gangsched.experiments.report.effect_chart import mark_of
from gangsched_framework.testing import make_node
from tests.pool_manifests import job

ROWS = [{"submit": time, "duration": 3600, "gpus": 8, "queue": "a"} for time in (0, 60)]
MORE, GROWN = "fifo+at=3h=job.json", "fifo+at=10m=node.json"
CANNOT = f"{MORE} cannot be compared with fifo"


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    status = {"allocatable": {"nvidia.com/gpu": 8, "pods": 110}}
    node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "extra"}, "status": status}
    for name, manifest in {"job": job("tune", seconds=60), "other": job("other", seconds=60), "node": node}.items():
        (tmp_path / f"{name}.json").write_text(json.dumps(manifest))


def test_added_jobs_are_no_gain():
    result = compare(ROWS, "1x8gpu", policies=["fifo", MORE], seeds=2, resample="chance")
    assert [run["queued_mean"] for run in result.table] == [1770, 1180]
    assert result.finding["sentences"][0].startswith(CANNOT)
    assert result.finding["winner"] is None
    assert {(row["direction"], row["ci_low"], row["needs"]) for row in result.effects} == {(None, None, None)}
    for text in (result.text(), result.markdown(), str(result.finding)):
        assert "33%" not in text
        assert "no resample has jobs" not in text
    assert mark_of(result._outcome, 1, "queued_mean", None) is None


@pytest.mark.parametrize("policies", [["fifo", MORE], [MORE, "fifo"], [MORE, "fifo+at=3h=other.json"]])
def test_a_run_with_other_jobs_meets_only_fixed_goals(policies):
    result = compare(ROWS, "1x8gpu", policies=policies, require=["queued_mean<=9x", "queued_mean<=1h"])
    assert [goal["met"] for goal in result.goals] == [False, True]
    assert "cannot be compared" in result.finding["sentences"][0]


@pytest.mark.parametrize(("added", "best"), [((), 1), (("Job/default/tune",), None)])
def test_a_run_with_added_jobs_is_never_clearly_the_best(added, best):
    def run(mean, added=()):
        on_each_day = {"queued_mean": dict.fromkeys(range(3), mean)}
        return Figures(Measured({"never_placed": 0, "queued_mean": mean}, 0, on_each_day, added=added), {}, 3)

    runs = [run(600), run(60, added)]
    assert Outcome("ab", runs, [[each] * 2 for each in runs], None, ()).best("queued_mean") == best


def test_a_queue_without_added_jobs_is_still_judged():
    result = compare(ROWS, "1x8gpu", policies=["fifo", MORE], require="queued_mean<=1x", by="queue")
    assert {goal["value"]: goal["met"] for goal in result.goals} == {"a": True, "default": False}


@pytest.mark.parametrize("other", ["volcano", GROWN])
def test_jobs_that_all_runs_add_are_judged(other):
    assert compare(ROWS, "1x8gpu", policies=["fifo", other], at={"3h": "job.json"}, require="queued_mean<=2x").goals_met


def test_the_pods_that_a_drain_restarts_are_no_added_jobs():
    policies = {"plain": {}, "drained": {"at": {0: lambda engine: engine.drain("node-1")}}}
    assert compare(ROWS, "3x8gpu", policies=policies, require="queued_mean<=1x+1m").goals_met


def test_run_folders_follow_both_rules():
    for out, at in {"plain": {}, "more": {"3h": "job.json"}, "grown": {"10m": "node.json"}}.items():
        replay_trace(ROWS, "1x8gpu", policy="fifo", price={"gpu": 10}, at=at, out=out)
    assert not compare(runs=["plain", "more"], require="queued_mean<=1x").goals_met
    result = compare(runs=["plain", "grown"], require=["queued_mean<=1x", "cost_per_day<=1x"])
    assert [goal["met"] for goal in result.goals] == [True, False]


@pytest.mark.usefixtures("sweeps_without_workers")
def test_a_sweep_does_not_compare_other_jobs():
    result = sweep([ROWS], "1x8gpu", policies=["fifo", MORE], require="queued_mean<=0.9x", seeds=1, processes=1)
    assert not result.goals_met
    assert {(row["direction"], row["needs"]) for row in result.effects} == {(None, None)}
    assert not result._effects()
    assert any(text.startswith(CANNOT) for text in result.not_judged)


@pytest.mark.parametrize(("time", "warns"), [(59, False), (60, True), ("10m", True)])
def test_a_replay_warns_of_nodes_that_its_cost_leaves_out(time, warns):
    notes, node = [], make_node("extra").capacity(gpu=8, pods=110).obj()
    replay_trace(ROWS, "1x8gpu", price={"gpu": 10}, at={time: node}, on_note=notes.append)
    assert any("leaves out 1 node that came or changed later (extra)" in note for note in notes) == warns


def test_free_nodes_meet_no_limit_on_the_cost():
    goals = ["cost_per_day<=1x", "cost_per_day<=300"]
    result = compare(ROWS, "1x8gpu", policies=["fifo", GROWN], price={"gpu": 10}, require=goals)
    assert [goal["met"] for goal in result.goals] == [False, False]
    assert "240, but that leaves out nodes" in result.finding["sentences"][0]


@pytest.mark.usefixtures("sweeps_without_workers")
@pytest.mark.parametrize(
    ("policies", "cheapest"),
    [(["fifo", GROWN], None), ([GROWN, "fifo+nodes=2x8gpu"], "fifo+nodes=2x8gpu"), ([GROWN, "sjf" + GROWN[4:]], GROWN)],
)
def test_free_nodes_are_the_cheapest_only_if_every_setting_has_them(policies, cheapest):
    result = sweep([ROWS], "1x8gpu", policies=policies, price={"gpu": 10}, require="queued_max<=10m", processes=1)
    assert result.goals_met == (cheapest is not None)
    assert (result.cheapest or {}).get("policy") == cheapest
    assert ("cannot be ranked" in result.verdict[0]) == ("cost incomplete" in result.text(200)) == (cheapest != GROWN)
    assert ("cheapest, met" in result.text(200)) == (cheapest is not None)


@pytest.mark.parametrize(("time", "gpus", "is_met"), [("10m", 8, True), ("5m", 8, False), ("10m", 16, False)])
def test_late_nodes_of_one_name_are_alike_only_at_one_time_and_price(time, gpus, is_met):
    def options(time, gpus):
        node = make_node("extra").capacity(gpu=gpus, pods=110).label("nvidia.com/gpu.product", f"G{gpus}").obj()
        return {"at": {time: node}, "price": {"gpu": 10, f"G{gpus}": gpus}}

    replay_trace(ROWS, "1x8gpu", out="before", **options("10m", 8))
    after = {"after": options(time, gpus)}
    assert compare(ROWS, "1x8gpu", runs=["before"], policies=after, require="cost_per_day<=1x").goals_met == is_met
