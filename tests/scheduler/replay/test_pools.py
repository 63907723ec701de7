"""``--pool`` in replay, compare and sweep, and node hours."""

import json

import pytest

from gangsched import GangschedError, compare, replay_trace, sweep
from tests.pool_manifests import job, pool
from tests.scheduler.cli.command import gangsched

TIMES = {"boot": 60, "scale_down_after": 100}
TWO = [{"submit": 0, "duration": 200, "gpus": 16}, {"submit": 10**7, "duration": 200, "gpus": 8}]


def summary(rows=TWO, **options):
    return replay_trace(rows, quiet=True, **options).summary


def test_a_node_is_paid_from_its_order_to_its_removal_and_idle_time_costs_no_instant():
    instants = []
    found = summary(pool="0..4x8gpu", policy="fifo", on_progress=lambda *_: instants.append(1), **TIMES)
    # Each of three nodes is ordered at 30, works from 90 to 290, and goes at 400.
    counts = {"name": "pool", "added": 3, "removed": 3, "evicted": 0, "peak": 2}
    assert found["pools"] == [{**counts, "node_seconds": 3 * 370, "idle_node_seconds": 3 * 170}]
    assert (found["node_seconds"], found["waiting_seconds"]["mean"]) == (3 * 370, 90)
    assert len(instants) < 25


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_fixed_cluster_has_node_hours_too(full_engine):
    found = summary(nodes="3x8gpu", policy="fifo", full_engine=full_engine)
    assert (found["node_seconds"], "pools" in found) == (3 * (10**7 + 200), False)


@pytest.mark.parametrize(
    "pool, want",
    [("0..4x8gpu", {"capacity": 30, "boot": 60}), ("1..4x8gpu", {"capacity": 30, "boot": 60}), ("0..0x8gpu", {})],
)
def test_waiting_for_a_node_to_boot_is_a_cause(pool, want):
    causes = summary(TWO[:1], pool=pool, policy="fifo", causes=True, **TIMES)["causes"]
    assert {cause: share["job_seconds"] for cause, share in causes.items() if share["job_seconds"]} == want


def test_a_node_that_boots_is_no_cause_for_a_gang_that_needs_more():
    causes = summary(TWO[:1], pool="0..1x8gpu", causes=True, **TIMES)["causes"]
    assert ("boot" in causes, causes["capacity"]["job_seconds"]) == (False, 90)


def test_without_any_node_the_cause_is_capacity():
    assert summary(pool="0..4x8gpu", policy="volcano", causes=True)["causes"]["capacity"]["job_seconds"] >= 10**7


def test_fixed_nodes_stay_beside_a_pool():
    found = summary(nodes="1x8gpu", pool="0..4x8gpu", policy="fifo", **TIMES)
    assert (found["pools"][0]["added"], found["gangs"]["finished"]) == (1, 2)
    assert found["node_seconds"] == found["end_seconds"] + found["pools"][0]["node_seconds"]


def test_a_replay_that_is_cut_while_nodes_boot_counts_up_to_the_cut():
    found = summary(TWO[:1], pool="0..4x8gpu", until=50, **TIMES)
    assert (found["end_seconds"], found["node_seconds"], "pool_deadlocks" in found) == (50, 40, False)


def test_jobs_behind_the_first_bring_nodes_too():
    found = summary([TWO[0]] * 2, pool="0..4x8gpu", policy="strict-fifo", **TIMES)
    assert found["waiting_seconds"]["max"] == 90


def test_kueue_shares_out_the_pool_at_its_maximum():
    assert summary(pool="0..4x8gpu", policy="kueue")["gangs"]["finished"] == 2


def test_a_victim_keeps_its_node_for_its_grace_and_then_resumes():
    rows = [{"submit": 0, "duration": 1000, "gpus": 4, "cpus": 20}] * 2
    replay = replay_trace(rows, pool="2..2x8gpu", quiet=True)
    assert len(set(replay.bindings.values())) == 2
    shrinking = {"nodes": "2x8gpu,pool=gpu", "pool": pool(), "evicted": "resume", "grace": 30}
    found = summary(rows, **shrinking)
    assert (found["pools"][0]["evicted"], found["gangs"]["finished"]) == (1, 2)
    assert found["pools"][0]["node_seconds"] == 140 + found["end_seconds"]


@pytest.mark.parametrize("options, kind", [({"policy": "volcano"}, "volcano-enqueue"), ({}, "at-maximum")])
def test_a_replay_that_ends_in_a_deadlock_says_which(options, kind):
    found = summary([{"submit": 0, "duration": 9, "gpus": 32}], pool="0..3x8gpu", **options)
    assert [(each["kind"], len(each["jobs"])) for each in found["pool_deadlocks"]] == [(kind, 1)]
    assert any(f"deadlock ({kind})" in warning for warning in found["warnings"])


def test_outages_do_not_hit_nodes_that_the_pool_has_removed():
    found = summary(pool="0..4x8gpu", mtbf="2h", **TIMES)
    assert found["gangs"]["finished"] == 2
    assert found["failures"]["outages"] <= 1
    assert not any("did not exist" in warning for warning in found.get("warnings", ()))


def test_a_native_trace_brings_its_own_pool(tmp_path):
    events = [{"gangsched_trace": 1}, {"t": 0, "add": pool()}, {"t": 0, "add": job("a", 2, seconds=200)}]
    (trace := tmp_path / "trace.jsonl").write_text("\n".join(map(json.dumps, events)))
    assert summary(trace)["pools"][0]["node_seconds"] == 2 * 370
    trace.write_text(trace.read_text().replace('"max": 4', '"max": -4'))
    with pytest.raises(GangschedError, match="found -4 nodes"):
        summary(trace)


def test_a_pod_that_waits_without_any_node_costs_no_instants(tmp_path):
    events = [{"gangsched_trace": 1}, {"t": 0, "add": pool()}, {"t": 0, "add": job("a", gpus=16)}]
    events.append({"t": 10**6, "add": job("b", seconds=5)})
    (trace := tmp_path / "trace.jsonl").write_text("\n".join(map(json.dumps, events)))
    instants = []
    assert summary(trace, on_progress=lambda *_: instants.append(1))["pods"]["finished"] == 1
    assert len(instants) < 25


@pytest.fixture
def table(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "jobs.csv").write_text("submit,duration,gpus\n0,200,16\n")
    (tmp_path / "pool.json").write_text(json.dumps(pool()))
    return "jobs.csv"


POLICIES = ["kube+nodes=2x8gpu", "kube+pool=0..4x8gpu+boot=60s+scale-down-after=100s", "kube+pool=pool.json"]
HOURS = [pytest.approx(seconds / 3600, abs=1e-6) for seconds in (400, 740, 740)]


def test_compare_gives_node_hours(table):
    assert [row["node_hours"] for row in compare(table, policies=POLICIES, quiet=True).table] == HOURS


@pytest.mark.slow
def test_sweep_gives_node_hours(table):
    assert [row["node_hours"] for row in sweep(table, policies=POLICIES, quiet=True, processes=1).runs] == HOURS


@pytest.mark.parametrize(
    "words, said",
    [
        ("--pool 4..2x8gpu", "4 is above the maximum of 2"),
        ("--pool 0..200001x8gpu", "expected 0 to 200000"),
        ("--pool 0..150000x8gpu --pool 0..150000x4gpu", "the limit is 200,000"),
        ("--pool 4x8gpu", "MIN..MAXxSHAPE"),
        ("--pool 0..4x8gpu,rack=2", "cannot form racks"),
        ("--pool 0..4xmemroy=8Gi", "did you mean memory?"),
        ("--pool pool.json --pool pool.json", "given twice"),
        ("--nodes pool.json", "give a Pool with --pool"),
    ],
)
def test_a_bad_pool_is_one_error(table, words, said):
    result = gangsched("replay", table, *words.split())
    assert (result.exit_code, said in result.stderr) == (2, True), result.stderr


def idle_times(*args):
    """The flags that the command says have no effect."""
    result = gangsched(*args)
    assert result.exit_code == 0, result.stderr
    return [line.split()[1] for line in result.stderr.splitlines() if "has no effect without --pool" in line]


@pytest.mark.parametrize("verb", ["replay", "compare", pytest.param("sweep", marks=pytest.mark.slow)])
def test_the_times_of_a_pool_warn_without_one(table, verb):
    times = "--boot", "1m", "--scale-down-after", "1m"
    assert idle_times(verb, table, "--nodes", "2x8gpu", *times) == ["--boot", "--scale-down-after"]
    assert idle_times(verb, table, "--pool", "0..2x8gpu", *times) == []


@pytest.mark.parametrize(
    "fixed, pooled, idle", [("", "", []), ("+boot=2m", "", ["--boot"]), ("", "+boot=2m", ["--boot"])]
)
def test_a_comparison_warns_only_of_a_time_that_no_pool_uses(table, fixed, pooled, idle):
    policies = "--policy", f"kube+nodes=2x8gpu{fixed}", "--policy", f"kube+pool=0..2x8gpu{pooled}"
    assert idle_times("compare", table, "-j1", "--boot", "1m", *policies) == idle


def test_the_common_time_reaches_the_policy_with_the_pool(table):
    result = compare(table, policies=["kube+nodes=2x8gpu", "kube+pool=0..4x8gpu"], quiet=True, **TIMES)
    assert ([row["node_hours"] for row in result.table], result.warnings) == (HOURS[:2], [])


def test_a_trace_with_its_own_pool_says_that_it_keeps_its_times(tmp_path):
    (tmp_path / "t.jsonl").write_text(f'{{"gangsched_trace": 1}}\n{json.dumps({"t": 0, "add": pool()})}\n')
    notes = []
    replay_trace(tmp_path / "t.jsonl", boot=1, on_note=notes.append)
    assert (
        "warning: --boot has no effect without --pool; a trace's own Pool keeps its times, which its manifest sets"
        in notes
    )


@pytest.mark.parametrize(
    ("size", "submits", "is_warned", "deadlocks"),
    [("0..4", [0], True, ["kueue-topology"]), ("1..4", [0, 1], True, []), ("1..4", [0, 200], False, [])],
    ids=["empty", "one node", "no job waits"],
)
def test_a_pool_cannot_grow_under_kueues_topology(size, submits, is_warned, deadlocks):
    jobs = [{"name": f"j{submit}", "submit": submit, "duration": 100, "gpus": 8} for submit in submits]
    summary = replay_trace(jobs, pool=f"{size}x8gpu", policy="kueue-topology", quiet=True).summary
    assert summary["pools"][0]["added"] == 0
    assert any('the pool "pool" cannot grow' in text for text in summary.get("warnings", ())) == is_warned
    assert [each["kind"] for each in summary.get("pool_deadlocks", ())] == deadlocks


@pytest.mark.quick(only=["manifest-1x1gpu"])
@pytest.mark.parametrize("nodes", [None, "1x1gpu"])
@pytest.mark.parametrize("first", ["2..2x8gpu", pool(min=2, max=2)], ids=["shape", "manifest"])
def test_a_second_pool_does_not_change_the_outages_of_the_first(first, nodes):
    rows = [{"submit": 1000 * number, "duration": 900, "gpus": 16} for number in range(20)]
    alone, beside = (
        summary(rows, pool=pools, nodes=nodes, policy="fifo", mtbf="1h", repair=60)
        for pools in ([first], [first, "0..2x1gpu"])
    )
    assert alone["failures"]["jobs_stopped"] > 0
    assert (beside["failures"], beside["end_seconds"]) == (alone["failures"], alone["end_seconds"])


@pytest.mark.parametrize(
    ("up", "until", "removed", "end"), [(500, None, 1, 600), (500, 450, 0, 450), ("", None, 0, 300)]
)
def test_a_node_that_is_down_after_the_last_job_is_paid_for_until_it_is_repaired_and_removed(up, until, removed, end):
    # The node is ordered at 30, and works until 290. Its 100 seconds as an unneeded node begin anew at its repair.
    failures = [{"node": "node-1", "down": 305, "up": up}]
    rows = [{"submit": 0, "duration": 200, "gpus": 8}]
    found = summary(rows, pool="0..1x8gpu", policy="fifo", failures=failures, until=until, **TIMES)
    assert (found["pools"][0]["removed"], found["end_seconds"], found["node_seconds"]) == (removed, end, end - 30)


def test_a_node_that_its_pool_would_keep_is_not_awaited():
    failures = [{"node": "node-1", "down": 100, "up": 9000}]
    rows = [{"submit": 0, "duration": 200, "gpus": 8}]
    assert summary(rows, pool="2..4x8gpu", policy="fifo", failures=failures, **TIMES)["end_seconds"] == 300
