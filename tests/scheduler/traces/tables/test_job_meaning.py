"""A job gets the nodes, the partition and the times that its format promises."""

import random

import pytest

from gangsched import GangschedError, compare, replay_trace
from gangsched.traces.complaints import Complaints
from tests.opened_traces import open_trace
from tests.scheduler.replay.noted import but_never_started

POLICIES = ["kube", "volcano", "fifo", "easy", "drf"]


def slurm(tres, seconds=100, **fields):
    usual = {"JobID": 1, "User": "ann", "Submit": "2025-01-01T00:00:00"}
    return {**usual, "ElapsedRaw": seconds, "AllocTRES": tres, **fields}


def job(**fields):
    return {"submit": 0, "duration": 100, **fields}


def waits(rows, nodes, **options):
    return [each["wait"] for each in replay_trace(rows, nodes, **{"policy": "easy", **options}).jobs]


def read(rows, **options):
    return open_trace(Complaints("rows", tell=print), rows=rows, **options).jobs()


def nodes_with(resource, *amounts):
    return [{"name": f"n{at}", resource: amount} for at, amount in enumerate(amounts)]


@pytest.mark.quick(only=["volcano", "fifo"])
@pytest.mark.parametrize("policy", POLICIES)
def test_the_nodes_of_a_job_differ_but_other_jobs_share_them(policy):
    run = replay_trace([slurm("cpu=3,node=3")] * 2, nodes_with("cpu", 64, 2, 2), policy=policy)
    assert len({(pod["job"], pod["node"]) for pod in run.pods}) == 6
    assert max(each["wait"] for each in run.jobs) <= 1


@pytest.mark.parametrize(
    "column, columns, count",
    [("nodes", "", 2), ("pods", "", 1), ("nodes", "pods=nodes", 1), ("hosts", "nodes=hosts", 2)],
)
def test_a_plain_table_counts_nodes_or_pods(column, columns, count):
    run = replay_trace([job(gpus=2, **{column: 2})], "2x8gpu", policy="fifo", columns=columns)
    assert len(set(run.bindings.values())) == count


def test_a_job_of_more_nodes_than_exist_is_named_and_blocks_nobody(capsys):
    rows = [slurm("cpu=3,node=3"), slurm("cpu=1,node=1")]
    wide, small = replay_trace(rows, "2xcpu=8", policy="strict-fifo").jobs
    assert (wide["wait"], small["wait"]) == (None, 0)
    assert "already run a pod of this job" in wide["why"]
    assert "1 job can never start, because it asks for more nodes than it may use" in capsys.readouterr().err
    assert waits(rows, "2xcpu=8", columns="nodes=") == [0, 0]


def test_backfill_reserves_different_nodes():
    rows = [slurm("cpu=8,node=1"), slurm("cpu=4,node=2"), slurm("cpu=8,node=1", 500), slurm("cpu=8,node=1", 90)]
    assert waits(rows, "2xcpu=8") == [0, 100, 200, 0]


@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("cpus", [(8, 12), (8,) * 8 + (12,) * 4])
def test_a_job_fills_nodes_of_unequal_size(policy, cpus):
    assert waits([slurm(f"cpu={sum(cpus)},node={len(cpus)}")], nodes_with("cpu", *cpus), policy=policy)[0] in (0, 1)


@pytest.mark.quick(only=["easy"])
@pytest.mark.parametrize("policy", POLICIES)
def test_a_count_of_processors_or_gpus_runs_on_any_cluster_that_has_them(policy):
    draw = random.Random(1)
    for _ in range(25):
        resource, sizes = draw.choice(["cpu", "gpus"]), draw.sample([1, 2, 3, 4, 6, 8, 12, 16], draw.randint(1, 3))
        amounts = draw.choices(sizes, k=draw.randint(1, 16))
        asked = draw.choice([sum(amounts), draw.randint(1, sum(amounts))])
        assert waits([job(**{resource: asked})], nodes_with(resource, *amounts), policy=policy)[0] in (0, 1), (
            resource,
            amounts,
            asked,
        )


@pytest.mark.quick(only=["volcano", "fifo"])
@pytest.mark.parametrize("policy", POLICIES)
def test_the_small_last_pod_of_a_wide_job_leaves_the_large_nodes_to_the_others(policy):
    assert waits([job(cpu=84)], nodes_with("cpu", *[8] * 10, 4), policy=policy)[0] in (0, 1)


def test_pods_of_eight_gpus_stay_where_they_fit():
    run = replay_trace([job(gpus=12)], nodes_with("gpus", 8, 4, 2), policy="fifo")
    assert [pod["gpus"] for pod in run.pods] == [8, 4]


@pytest.mark.quick(only=["volcano", "fifo"])
@pytest.mark.parametrize("policy", POLICIES)
def test_a_job_stays_in_its_partition(policy, capsys):
    nodes = [dict(name="a", cpu=64, partition="big"), dict(name="b", cpu=4, partition="small*,big")]
    rows = [slurm("cpu=4,node=1", Partition=name) for name in ("small", "small", "gone")]
    assert list(replay_trace(rows, nodes, policy=policy).bindings.values()) == ["b", "b"]
    assert "1 job can never start, because no node has partition gone" in capsys.readouterr().err


@pytest.mark.parametrize("asked, second", [("", 100), ("gres/gpu:a10=1,gres/gpu=1", 100), ("gres/gpu=1", 0)])
@pytest.mark.parametrize("model", ["A10", "NVIDIA-A10-24GB"])
def test_a_gpu_type_counts_unless_the_job_asked_for_any(asked, second, model):
    nodes = [dict(name="a", gpus=1, model=model), dict(name="b", gpus=1, model="A100")]
    assert waits([slurm("gres/gpu=1,gres/gpu:a10=1", ReqTRES=asked)] * 2, nodes) == [0, second]


def test_a_job_arrives_and_waits_from_when_it_is_eligible():
    rows = [slurm("cpu=1", Eligible=at, Start="2025-01-01T00:01:05") for at in ("2025-01-01T00:01:00", "Unknown")]
    assert [(each.row, each.submit / 1e9, each.recorded_wait / 1e9) for each in read(rows)] == [(1, 0, 65), (0, 60, 5)]


def test_a_bad_recorded_time_is_counted_and_stops_nothing(capsys):
    rows = [job(submit=5, cpu=1, start=start) for start in (7, 1, "soon", "")]
    assert [each.recorded_wait for each in read(rows)] == [2e9, None, None, None]
    assert "the replay ignores 2 cells of" in capsys.readouterr().out


@pytest.mark.parametrize("limit, wait", [("UNLIMITED", 200), ("Partition_Limit", 200), ("01:40", 0)])
def test_a_job_without_a_limit_does_not_backfill(limit, wait):
    assert waits([slurm("cpu=4"), slurm("cpu=8"), slurm("cpu=4", Timelimit=limit)], "1xcpu=8")[2] == wait


@pytest.mark.parametrize("nodes, waiting", [("1xcpu=112", 0), (nodes_with("cpu", 112), 0), ("1xcpu=112,pods=110", 2)])
def test_only_a_stated_limit_of_pods_applies(nodes, waiting):
    assert sum(map(bool, waits([slurm("cpu=1,node=1")] * 112, nodes))) == waiting


@pytest.mark.parametrize(
    "size, gpus, part",
    [(dict(gpus=0.25), 1, 250), (dict(gpus=1.5, pods=3), 3, 500), (dict(gpus_per_pod="0,3", pods=2), 2, 300)],
)
def test_a_fraction_is_part_of_a_gpu(size, gpus, part):
    assert [(each.size.gpus, each.size.gpu_milli) for each in read([job(**size)])] == [(gpus, part)]


def test_times_that_imply_years_suggest_milliseconds(capsys):
    fix = "submit=submit:ms,duration=duration:ms"
    read([job(cpu=1, duration=86_400_000)])
    assert f"runs for 2.7 years; if the times are milliseconds, add --columns {fix}" in capsys.readouterr().out
    for rows in ([job(cpu=1, duration=10**10)], [job(cpu=1), job(cpu=1, submit=4 * 10**8)]):
        with pytest.raises(GangschedError, match=fix):
            read(rows)
        read(rows, columns=fix)
        assert "warning" not in capsys.readouterr().out


class Deadline:
    def sort_key(self, job):
        return (float(job.columns["deadline"]),)


def test_other_columns_reach_a_plugin_and_those_that_matter_are_named(capsys):
    rows = [job(gpus=8, deadline=deadline, qos="same", depends_on=on) for deadline, on in ((9, ""), (5, "x"))]
    assert waits(rows, "1x8gpu", plugins=[Deadline]) == [100, 0]
    assert "not modelled: depends_on\n" in capsys.readouterr().err


def test_each_node_of_a_job_gives_whole_cpus():
    assert waits([slurm("cpu=5,node=2"), slurm("cpu=2,node=1"), slurm("cpu=1,node=1")], "2xcpu=4") == [0, 0, 0]


@pytest.mark.parametrize("policy", [*POLICIES, "conservative", "srtf"])
@pytest.mark.parametrize(
    "tres, nodes",
    [
        ("cpu=96,mem=256G,node=2", ["1xcpu=32,memory=128Gi", "1xcpu=64,memory=128Gi"]),
        ("cpu=64,mem=640G,node=2", ["1xcpu=32,memory=128Gi", "1xcpu=32,memory=512Gi"]),
        ("cpu=96,mem=640G,node=2", ["1xcpu=64,memory=128Gi", "1xcpu=32,memory=512Gi"]),
        ("cpu=96,gres/gpu=8,node=2", ["1x4gpu,cpu=32", "1x4gpu,cpu=64", "2xcpu=128"]),
        ("cpu=64,gres/gpu=12,node=2", ["1x4gpu,cpu=32", "1x8gpu,cpu=32"]),
    ],
)
def test_a_job_runs_on_nodes_that_differ_in_any_resource(tres, nodes, policy):
    admission = 1 if policy == "volcano" else 0  # one session admits the job, and the next binds it
    assert waits([slurm(tres)], nodes, policy=policy) == [admission]


PARTITIONS = [job(cpu=1, partition=name) for name in "aab"], ["1xcpu=1,partition=a", "1xcpu=1,partition=b"]
QUEUES = [job(cpu=1, vc=name) for name in "aab"], [{"name": name, "cpu": 1, "vc": name} for name in "ab"]


@pytest.mark.parametrize(
    "rows, nodes, policy, words",
    [
        (*PARTITIONS, "easy", "across all partitions"),
        (*PARTITIONS, "strict-fifo", "across all partitions"),
        (*QUEUES, "easy", "replay each queue alone"),
        ([job(cpu=13, nodes=2)], nodes_with("cpu", 4, 8), "fifo", "split into pods differently"),
        (*PARTITIONS, "fairshare", None),
        ([job(cpu=5), job(cpu=5), job(cpu=6)], "2xcpu=8", "fifo", "enough CPUs were free"),
        ([job(cpu=5), job(cpu=5)], "2xcpu=8", "fifo", None),
        ([job(cpu=5), job(cpu=5)], "1xcpu=8", "fifo", None),
        ([job(gpus=3), job(gpus=3), job(gpus=6)], "3x4gpu", "fifo", "--pod-per-gpu"),
        ([job(gpus=8, user=name) for name in "ab"], "1x8gpu", "fairshare", "queue=user"),
        ([job(cpu=0.25)] * 111, "1xcpu=64", "fifo", "limit on the number of pods"),
        ([job(cpu=0.25)] * 111, "1xcpu=8", "fifo", None),
        ([slurm("cpu=1,gres/gpumem=1G,gres/shard=2,license/x=1")], "1xcpu=8", "fifo", ": gres/shard, license/x"),
        ([slurm("cpu=1", JobID="7+1")], "1xcpu=8", "fifo", "heterogeneous"),
    ],
)
def test_a_limit_that_may_decide_the_result_is_in_the_answer(rows, nodes, policy, words):
    run = replay_trace(rows, nodes, policy=policy)
    warnings = run.summary.get("warnings", [])
    assert [words in text for text in but_never_started(warnings)] == ([True] if words else [])
    assert compare(runs={"run": run}).warnings == warnings


def test_the_finding_does_not_hide_the_waits_of_evicted_jobs():
    result = compare([job(gpus=8), job(gpus=8, submit=10, duration=10)], "1x8gpu", policies=["fifo", "srtf"])
    assert result.table[1]["wait_mean"] == 0
    assert "5s under srtf" in result.finding["sentences"][1]
