"""A column that sounds like a part of a job's size is never dropped in silence, and a shape may number its domains."""

import re
import shlex

import pytest

from gangsched import replay_trace
from gangsched.manifests import Decoder
from gangsched.traces.cluster.added_nodes import added_nodes
from gangsched.traces.cluster.nodes import named_nodes, nodes_of
from gangsched.traces.cluster.pool_option import pool_of_shape
from gangsched_framework.errors import InputError

ZONE = "topology.kubernetes.io/zone"


def replay(cells, columns=None):
    notes = []
    result = replay_trace([{"submit": 0, "duration": 60, **cells}], "4x8gpu", columns=columns, on_note=notes.append)
    return result, [str(note) for note in notes if "warning" in str(note)]


def options_in(warning):
    return [shlex.split(rest)[0].rstrip(",") for rest in re.split("--columns ", warning)[1:]]


@pytest.mark.quick(only=["cells16-pods=num_tasks,gpus_per_pod=gpus_per_task-3-6"])
@pytest.mark.parametrize(
    ("cells", "option", "pods", "gpus"),
    [
        *(
            ({"gpus": 8, name: "4.0"}, f"pods={name}", 4, 8)
            for name in ("inst_num", "instances", "gang_size", "world_size", "NTasks", "replica_count", "parallelism")
        ),
        (
            {"num_gpu": 1, "num_cpu": 4, "num_inst": 16},
            "pods=num_inst,gpus_per_pod=num_gpu,cpu_per_pod=num_cpu",
            16,
            16,
        ),
        ({"gpus": 8, "scale_factor": 4}, "pods=scale_factor", 4, 8),
        ({"gpus": 8, "workers, total": 4}, "pods=workers total", 4, 8),
        ({"gpus": 8, "nodes_req": 2}, "nodes=nodes_req", 2, 8),
        *(({"cpu": 6, name: 8}, f"gpus={name}", 1, 8) for name in ("gpu_demand", "a100s", "num_H100", "t4_count")),
        ({"cpu": 6, "GPUs wanted": 2, "gpu_util": 90}, "gpus=GPUs wanted", 1, 2),
        ({"cpu": 6, "gpus_per_task": 2, "num_tasks": 3}, "pods=num_tasks,gpus_per_pod=gpus_per_task", 3, 6),
        ({"gpus": 1, "mem_req": "16Gi"}, "memory=mem_req", 1, 1),
    ],
)
def test_the_warning_prints_the_option_that_reads_the_column_and_the_one_that_silences_it(cells, option, pods, gpus):
    _, [warning] = replay(cells)
    reads, silences = options_in(warning)
    assert reads == option
    result, warnings = replay(cells, reads)
    assert (len(result.pods), result.jobs[0]["gpus"], warnings) == (pods, gpus, [])
    assert replay(cells, silences)[1] == []


def test_a_refusal_prints_its_option_for_a_shell():
    cells = {"GPU demand": 2, "CPUs, wanted": 4}
    with pytest.raises(InputError) as refusal:
        replay(cells)
    assert replay(cells, *options_in(str(refusal.value)))[0].jobs[0]["gpus"] == 2


def test_memory_without_a_unit_is_told_how_the_option_gives_one():
    cells = {"gpus": 1, "mem_req": 2000}
    with pytest.raises(InputError, match="in --columns with :gib or :mib after it"):
        replay(cells, "memory=mem_req")
    assert replay(cells, "memory=mem_req:mib")[1] == []


@pytest.mark.parametrize(
    "cells",
    [
        {"num_inst": 1},
        {"instances": "p4d.24xlarge"},
        {"worker": 7, "node_id": 5, "task_status": 3, "batch_size": 64, "num_instructions": 9},
        {"cpu_usage": 80, "gpu_mem": 40, "cpu_time": 9, "avg_mem": 3},
        {"dataloader_workers": 4, "cpu_temp": 60, "cpu_cost": 3, "mem_errors": 2},
        {"pods": 2, "world_size": 8},
    ],
)
def test_other_columns_draw_no_warning(cells):
    assert replay({"gpus": 8, **cells})[1] == []


def test_a_topology_label_with_a_number_makes_domains():
    nodes = nodes_of(f"4x8gpu,{ZONE}=2,rack=1")
    assert [node.labels[ZONE] for node in nodes] == ["zone-1", "zone-1", "zone-2", "zone-2"]
    assert len({node.labels["rack"] for node in nodes}) == 4
    assert ZONE not in nodes[0].allocatable.scalars
    assert nodes_of(f"1x8gpu,{ZONE}=east")[0].labels[ZONE] == "east"


def test_shapes_share_no_domain():
    shape = f"2x8gpu,{ZONE}=2"
    nodes = [*named_nodes([shape, shape], Decoder()), *added_nodes([shape])[0]]
    assert len({node.labels[ZONE] for node in nodes}) == 3


@pytest.mark.parametrize("items", [f"{ZONE}=0", f"{ZONE}=1a", f"{ZONE}=2,{ZONE}=2", f"{ZONE}=2,{ZONE}=east"])
def test_a_bad_size_of_a_domain_is_refused(items):
    with pytest.raises(InputError, match="zone"):
        nodes_of(f"4x8gpu,{items}")


def test_a_pool_cannot_number_its_domains():
    with pytest.raises(InputError, match=f"label:{ZONE}=NAME"):
        pool_of_shape(f"0..4x8gpu,{ZONE}=2")
