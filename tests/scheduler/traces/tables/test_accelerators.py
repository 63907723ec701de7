"""The resource that a table's GPUs stand for."""

import random

import pytest

from gangsched import GangschedError
from tests.scheduler.replay.noted import columns, noted, row
from tests.scheduler.replay.traces import node

AMD, NVIDIA = "amd.com/gpu", "nvidia.com/gpu"
SAID = f"the jobs' GPUs are taken to mean {AMD}, the nodes' only accelerator"


def nodes(*resources):
    return [node(f"n{at}", "64", **{name: "8"}) for at, name in enumerate(resources)]


@pytest.mark.quick(only=["kueue"])
@pytest.mark.parametrize("policy", ["fifo", "easy", "drf", "kube", "kueue", "volcano"])
def test_the_nodes_only_accelerator_gives_the_same_replay_as_nvidias(policy):
    draw = random.Random(1)
    rows = [
        row(f"j{at}", 10 * at, draw.randint(50, 300), draw.choice([1, 2, 4, 16]), cpu=draw.randint(1, 20), queue=queue)
        for at, queue in enumerate("ab" * 10)
    ]
    amd, nvidia = (noted(rows, nodes=nodes(*[name] * 3), policy=policy) for name in (AMD, NVIDIA))
    assert all(job["placed"] is not None for job in amd.jobs)
    assert [SAID in "".join(each.notes) for each in (amd, nvidia)] == [True, False]
    if policy != "volcano":  # its own scores name NVIDIA's resource
        assert (amd.bindings, amd.warnings) == (nvidia.bindings, nvidia.warnings)
        assert columns(amd.jobs, "gpus placed") == columns(nvidia.jobs, "gpus placed")
        assert amd.summary["gpu_utilisation"] == nvidia.summary["gpu_utilisation"]


def test_an_accelerator_of_which_the_nodes_have_none_is_no_second_kind():
    replay = noted([row("a")], nodes=[node("n0", "64", **{AMD: "8", NVIDIA: "0"})])
    assert columns(replay.jobs, "gpus placed") == [(8, 0)]
    assert SAID in "".join(replay.notes)


def test_a_job_is_split_by_the_size_of_those_nodes():
    assert columns(noted([row("a")], nodes=f"2x{AMD}=4").jobs, "pods placed") == [(2, 0)]


def test_a_part_of_another_vendors_gpu_is_a_whole_one():
    replay = noted([row("a", gpus=0.5)], nodes=nodes(AMD), plugins=["GPUSharing"])
    assert columns(replay.jobs, "gpus placed") == [(1, 0)]


def test_several_kinds_without_nvidias_are_refused_if_a_job_asks_for_gpus():
    mixed = nodes(AMD, "gpu.intel.com/xe")
    with pytest.raises(GangschedError, match=r"\(amd.com/gpu, gpu.intel.com/xe\).*pass nodes of one kind"):
        noted([row("a")], nodes=mixed, lenient=True)
    assert noted([row("a", gpus=0, cpu=1)], nodes=mixed).jobs[0]["placed"] == 0


@pytest.mark.parametrize(
    ("resources", "added", "place", "warning"),
    [
        ((AMD, NVIDIA), None, "n1", ""),
        (("rdma/hca", AMD), None, "n1", ""),
        (("habana.ai/gaudi",), None, "n0", "the figures on GPUs leave out habana.ai/gaudi"),
        (("nvidia.com/mig-1g.5gb",), None, None, "which no node has; the nodes have nvidia.com/mig-1g.5gb"),
        ((AMD,), "1x8gpu", "node", "which only the added nodes have"),
    ],
)
def test_what_counts_as_the_nodes_accelerator(resources, added, place, warning):
    replay = noted([row("a")], nodes=nodes(*resources), add_nodes=added)
    assert [name[:4] for name in replay.bindings.values()] == [place] * bool(place)
    warnings = [line for line in replay.notes if "warning: " in line and "did not start" not in line]
    assert [warning in line for line in warnings] == [True] * bool(warning)


@pytest.mark.parametrize(
    ("name", "is_accelerator"),
    [("Ascend910", True), ("ascend-1980", True), ("Ascend310P-memory", False), ("Ascend310P-core", False)],
)
def test_a_whole_ascend_is_an_accelerator(name, is_accelerator):
    replay = noted([row("a")], nodes=nodes(f"huawei.com/{name}"))
    assert (replay.jobs[0]["placed"] is not None) == is_accelerator


def tainted(resource, key, effect="NoSchedule"):
    (free,) = nodes(resource)
    return free | {"spec": {"taints": [{"key": key, "value": "present", "effect": effect}]}}


@pytest.mark.parametrize("policy", ["fifo", "easy", "drf", "kube", "kueue", "volcano"])
@pytest.mark.parametrize("resource", [NVIDIA, AMD])
def test_a_job_with_gpus_tolerates_the_taint_named_after_its_device(policy, resource):
    replay = noted([row("a"), row("b", gpus=0, cpu=1)], nodes=[tainted(resource, resource)], policy=policy, until="1d")
    assert [job["name"] for job in replay.jobs if job["placed"] is not None] == ["a"]


@pytest.mark.parametrize(("key", "effect"), [("dedicated", "NoSchedule"), (AMD, "NoSchedule"), (NVIDIA, "NoExecute")])
def test_any_other_taint_keeps_a_job_away(key, effect):
    assert noted([row("a")], nodes=[tainted(NVIDIA, key, effect)]).jobs[0]["placed"] is None
