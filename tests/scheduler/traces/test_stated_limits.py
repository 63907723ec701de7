"""Node tables in Slurm's notations, and the warnings that a replay keeps in its answer."""

import pytest

from gangsched import GangschedError, compare, replay_trace, sweep
from gangsched.traces.cluster.initial import cluster_nodes
from gangsched.traces.complaints import Complaints
from gangsched_framework.gpus import GPU, GPU_MODEL
from tests.opened_traces import open_trace


def job(**fields):
    return {"submit": 0, "duration": 100, "gpus": 1, **fields}


def warnings(trace, nodes="1x8gpu", **options):
    return " ".join(replay_trace(trace, nodes, quiet=True, **{"policy": "easy", **options}).summary.get("warnings", ()))


@pytest.fixture
def saved(tmp_path):
    def save(text, name="file.txt"):
        (tmp_path / name).write_text(text)
        return str(tmp_path / name)

    return save


def nodes_in(path):
    nodes = cluster_nodes(path, open_trace(Complaints("rows"), rows=[job()]), print)
    return {n.name: (n.allocatable.milli_cpu // 1000, n.allocatable.get(GPU), n.labels.get(GPU_MODEL)) for n in nodes}


@pytest.mark.parametrize(
    "text",
    [
        "NODELIST SOCKETS CORES THREADS GRES\ng[1-2] 2 8 2 gpu:a100:4\n",
        "NODELIST|CPUS|GRES\ng[1-2]|32|gres/gpu:a100:4\n",
        "NODELIST|CPUS|GRES\ng[1-2]|32|gres:gpu:a100:4(S:0-1)\n",
        "name|cpu|gres\ng[1-2]|32|gres/gpu=4,gres/gpu:a100=4\n",
        "name,cpu,gres\ng1,32,gpu:a100:4\ng2,32,gpu:a100:4\n",
        "name,count,cpu,gpus,model,partition\ng[1-2],2,32,4,a100,long\ng[1-2],2,32,4,a100,short\n",
    ],
)
def test_spellings_of_the_same_nodes(saved, text):
    assert nodes_in(saved(text)) == {"g1": (32, 4, "a100"), "g2": (32, 4, "a100")}


def test_a_count_must_agree_with_its_range(saved):
    with pytest.raises(GangschedError, match=r"file.txt:2: found a count of 3, but expected 2"):
        nodes_in(saved("name,count,cpu\ng[1-2],3,32\n"))


def test_what_a_node_table_lacks_or_has_in_vain_is_named(saved, capsys):
    nodes_in(saved("NODELIST|GRES|WEIGHT\ng1|gpu:4|1\n"))
    told = capsys.readouterr().out
    assert "warning: the sinfo output is incomplete: without a CPUS column" in told
    assert "not read: WEIGHT" in told
    assert "the table gives no cpu for 1 node, so cpu limits no job there" in told


@pytest.mark.parametrize("header", ["NODELIST|CPUS|GRES|STATE", "name|cpu|gres|state"])
def test_drained_nodes_are_counted(saved, header):
    nodes = saved(f"{header}\na|4|gpu:1|idle+drain\nb|4|gpu:1|down*\nc|4|gpu:1|idle+powered_down\nd|4||unavail\n")
    assert "3 nodes are down or drained now. The replay uses them anyway" in warnings([job()], nodes)


@pytest.mark.parametrize("model, node", [("a100", "whole"), ("1g.5gb", "sliced")])
def test_a_mig_slice_is_not_the_whole_model(model, node):
    nodes = [{"name": "sliced", "gpus": 7, "model": "a100_1g.5gb"}, {"name": "whole", "gpus": 1, "model": "a100_80gb"}]
    assert set(replay_trace([job(gpu_type=model)] * 2, nodes, policy="fifo").bindings.values()) == {node}


class Longest:
    def sort_key(self, job):
        return -job.duration


@pytest.mark.parametrize(
    "rows, options, words",
    [
        ([job(partition="a"), job(partition="b")], {}, "partitions are ignored"),
        ([job(gpu_type="a100")], {}, "GPU models are ignored"),
        ([job(gpus=0.5)], {}, "1 job asks for part of a GPU. The replay gives it a whole one"),
        ([job(node_count=2)], {}, "add --columns nodes=node_count"),
        ([job(gpus=4, workers=4, nodes=2)], {}, "not modelled: nodes"),
        ([job(TresPerNode="gres/gpu:4")], {}, "not modelled: TresPerNode"),
        ([job(start=5)], {"nodes": None}, "the recorded waits come from another cluster"),
        ([job()], {"seed": 1, "resample": "jobs"}, "with replacement lengthens waits"),
        ([job(gpus=12, pods=3, minimum=2)], {}, "1 job started with its minimum number of pods"),
        ([job(gpus=8), job(submit=1, duration=5)], {"policy": "srtf"}, "the time after an eviction"),
        ([job(gpus=8)] * 2, {"policy": "conservative", "plugins": [Longest]}, "which reservation moves"),
    ],
)
def test_the_summary_states_what_bends_the_result(rows, options, words):
    assert words in warnings(rows, **options)


@pytest.mark.parametrize("policy", ["easy", "conservative", "srtf"])
def test_a_faithful_replay_has_no_warning(policy):
    assert warnings([job(gpus=8, start=0, node_count=1)] * 2, policy=policy) == ""


@pytest.mark.usefixtures("sweeps_without_workers")
def test_compare_and_sweep_keep_the_warnings(saved):
    trace = saved("submit,duration,gpus,gpu_type\n0,10,1,a100\n", "jobs.csv")
    compared = compare(trace, "1x8gpu", policies=["fifo", "easy"], seed=1, resample="jobs").warnings
    assert [text.split()[:3] for text in compared] == [["resampling", "by", "drawing"], ["the", "jobs'", "GPU"]]
    assert sweep(trace, "1x8gpu", policies="fifo", seeds=2, resample="jobs", processes=1).warnings == compared


def test_an_swf_job_without_a_summary_line_runs_for_the_sum_of_its_parts(saved):
    lines = [(1, 1), (1, 2), (1, 3), (2, 2), (2, 3)]
    rows = "".join(f"{number} 0 5 10 8 -1 -1 8 20 -1 {status} 1 1 1 1 1 -1 -1\n" for number, status in lines)
    log = saved(f"; MaxProcs: 8\n; Preemption: Yes\n{rows}")
    assert [job["duration"] for job in replay_trace(log, quiet=True).jobs] == [10, 20]


@pytest.mark.parametrize(
    "text, words",
    [
        ("JobID|JobName|Partition|Account|AllocCPUS|State|ExitCode\n1|a|p|x|1|FAILED|0:0\n", "times; export the jobs"),
        ("JOBID PARTITION NAME USER ST TIME NODES NODELIST(REASON)\n1 p a u R 1:00 1 c1\n", "squeue; export"),
        ("NODELIST|CPUS|MEMORY\nc1|4|1000\n", "sinfo; give it to --nodes"),
    ],
)
def test_other_slurm_output_names_the_right_command(saved, text, words):
    with pytest.raises(GangschedError, match=words):
        replay_trace(saved(text))


def test_a_limit_of_pods_that_the_user_gave_is_named_when_it_holds_jobs():
    rows = [job(gpus=0, cpu=1)] * 5
    assert "its limit on the number of pods" in warnings(rows, "1xcpu=8,pods=4")
    assert warnings(rows, "1xcpu=4,pods=4") == ""


KUBE = """apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
profiles: [{plugins: {filter: {disabled: [{name: %s}]}}}]
"""
VOLCANO = "actions: enqueue, allocate\ntiers: [{plugins: [{name: gang}, %s]}]\n"


@pytest.mark.parametrize(
    "config, missing",
    [
        (KUBE % "NodeName", []),
        (KUBE % "NodePorts", ["NodePorts"]),
        (KUBE % "NodeAffinity", ["NodeAffinity"]),
        (VOLCANO % "{name: predicates}", []),
        (VOLCANO % "{name: predicates, arguments: {predicate.NodePortsEnable: false}}", ["NodePorts"]),
        (VOLCANO % "{name: predicates, enablePredicate: false}", ["NodePorts", "NodeAffinity"]),
        (VOLCANO % "{name: drf}", ["NodePorts", "NodeAffinity"]),
    ],
)
def test_a_configuration_that_drops_a_rule_of_the_table_is_named(saved, config, missing):
    rows, nodes = [job(gpus=2, nodes=2, partition="a")], "2x8gpu,partition=a"
    told = warnings(rows, nodes, policy=None, config=saved(config, "config.yaml"))
    assert [name for name in ("NodePorts", "NodeAffinity") if f"no {name} filter" in told] == missing


@pytest.mark.parametrize("full_engine", [False, True])
@pytest.mark.parametrize("limit, wait", [("30:00", 0), ("1:00:01", 7200), ("infinite", 7200), ("n/a", 7200)])
def test_partition_limit_is_the_limit_that_sinfo_lists(saved, limit, wait, full_engine):
    nodes = saved(f"NODELIST|CPUS|PARTITION|TIMELIMIT\nc1|2|short*|{limit}\nc1|2|long|2-00:00:00\n")
    rows = [
        {
            "JobID": 1,
            "Submit": 0,
            "Elapsed": elapsed,
            "NCPUS": cpus,
            "AllocNodes": 1,
            "Partition": name,
            "Timelimit": own,
        }
        for elapsed, cpus, name, own in [
            (3600, 1, "long", 3600),
            (3600, 2, "long", 3600),
            (60, 1, "short", "Partition_Limit"),
        ]
    ]
    run = replay_trace(rows, nodes, policy="easy", full_engine=full_engine)
    assert [each["wait"] for each in run.jobs] == [0, 3600, wait]
    assert any("Partition_Limit" in text for text in run.summary.get("warnings", ())) == (limit == "n/a")


def test_sacct_columns_that_repeat_another_draw_no_warning():
    row = {"JobID": 1, "Submit": 0, "Elapsed": 5, "AllocTRES": "cpu=2,node=2", "ReqTRES": "cpu=2,node=2"}
    assert warnings([row | dict.fromkeys(("NNodes", "AllocNodes", "ReqNodes"), 2)], "2xcpu=8") == ""
