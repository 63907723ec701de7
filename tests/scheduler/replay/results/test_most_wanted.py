"""The causes name an overloaded part of the cluster."""

import pytest

from gangsched import compare, replay_trace
from tests.scheduler.replay.traces import HEADER, add, node, pod


def jobs(count, **cells):
    return [{"submit": 0, "duration": 60, **cells}] * count


def wanted(rows, nodes, **options):
    return replay_trace(rows, nodes, policy="fifo", causes=True, quiet=True, **options).summary.get("most_wanted_nodes")


MODELS = ["2x1gpu,model=A10", "1x8gpu,model=A100"]
FOR_A10 = [*jobs(3, gpus=1, gpu_model="A10"), *jobs(1, gpus=2, gpu_model="A100")]


@pytest.mark.parametrize("full_engine", [False, True])
def test_a_gpu_model(full_engine):
    expected = {"name": "GPU model A10", "nodes": 2, "job_seconds": 60, "resource": "gpu", "free_elsewhere": 6}
    assert wanted(FOR_A10, MODELS, full_engine=full_engine) == expected


def test_the_partition_with_the_most_time_queued():
    nodes = [f"1xcpu=4,partition={name}" for name in ("short", "long", "idle")]
    found = wanted([*jobs(2, cpus=4, partition="short"), *jobs(3, cpus=4, partition="long")], nodes)
    assert (found["name"], found["resource"], found["job_seconds"]) == ("partition long", "cpu", 180)


def test_a_label_that_pods_select():
    nodes = [node(name) for name in "ab"]
    for each in nodes:
        each["metadata"]["labels"] = {"pool": each["metadata"]["name"], "os": "linux"}
    pods = [pod(f"p{at}", "4", duration="1m", nodeSelector={"pool": "a"}) for at in range(2)]
    assert wanted([HEADER, *(add(0, obj) for obj in (*nodes, *pods))], None)["name"] == "label pool=a"


@pytest.mark.parametrize("rows", [jobs(12, gpus=1), [*FOR_A10, *jobs(1, gpus=6, gpu_model="A100")]])
def test_nothing_is_named_if_the_whole_cluster_is_full(rows):
    assert wanted(rows, MODELS) is None


def test_a_replay_and_a_comparison_print_it():
    replay = replay_trace(FOR_A10, MODELS, policy="fifo", causes=True, quiet=True)
    sentence = (
        "Most wanted nodes: GPU model A10 (2 nodes). 100% of the time queued is for space on them, while other nodes "
        "have 6 GPUs free on average."
    )
    for result in (replay, compare(runs={"a": replay, "b": replay})):
        assert sentence in " ".join(str(result).split())


def test_a_plain_replay_points_to_the_causes_if_jobs_are_queued_beside_idle_nodes():
    def text(count=6, nodes=MODELS, **options):
        return str(replay_trace(jobs(count, gpus=1, gpu_model="A10"), nodes, policy="fifo", quiet=True, **options))

    assert "--causes says why" in text()
    assert "--causes" not in text(causes=True) + text(count=2) + text(nodes=MODELS[:1])
