"""The caveats of a job table's replay: each is given just when a limit of the model may have changed a wait."""

import pytest

from gangsched.replay.results.caveats import FIRST_WAIT_ONLY
from tests.scheduler.replay.noted import but_never_started, noted, row

CONFIG = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}


def without(plugin):
    return {"config": CONFIG | {"profiles": [{"plugins": {"multiPoint": {"disabled": [{"name": plugin}]}}}]}}


def volcano(**predicates):
    plugins = [{"name": "gang"}, *([{"name": "predicates", **predicates}] if predicates else [])]
    return {"config": {"actions": "enqueue, allocate", "tiers": [{"plugins": plugins}]}}


def twice(**cells):
    return [row("a", **cells), row("b", **cells)]


def of_nodes(column, *names):
    return [{"name": name, "gpus": 8, column: name} for name in names]


SAME_NODE = (
    "pods of a job that needs distinct nodes may share a node, because the configuration has no NodePorts filter"
)
ANY_NODE = "partitions and GPU models are ignored, because the configuration has no NodeAffinity filter"
NO_TOPOLOGY = "the jobs' topology is ignored, because the configuration lacks the plugin "
OTHER_SPLIT = (
    "a multi-node job was never placed. The trace gives only its total requests and the nodes differ in size, "
    "so it might fit if it were split into pods differently"
)
SPLIT = (
    "the replay splits a job into pods of a fixed size, "
    "so a job may have waited while enough {} were free across several nodes; compare with {}"
)
ONE_FIRST = (
    "the policies easy and strict-fifo protect only one first job across all {}; use --policy conservative, or "
    "replay each {} alone"
)
ONE_QUEUE = (
    "all jobs are in one queue, so past usage has no effect under fairshare; "
    "name the column to share by, such as --columns queue=user"
)
SLOTS = "a node reached its limit on the number of pods; to allow more, raise the limit in --nodes, such as pods=10000"
FIFO = {"policy": "fifo"}
PARTITIONS = [*twice(partition="p"), row("c", partition="q")]

CASES = {
    "no NodePorts": ([row("a", nodes=2), row("b", 200, nodes=1)], "2x8gpu", without("NodePorts"), [SAME_NODE]),
    "no NodePorts, one node": ([row("a", nodes=1)], "2x8gpu", without("NodePorts"), []),
    "no NodePorts, pods": ([row("a", pods=2)], "2x8gpu", without("NodePorts"), []),
    "no NodeAffinity": (
        [row("a", partition="p"), row("b", 200, partition=None)],
        of_nodes("partition", "p", "q"),
        without("NodeAffinity"),
        [ANY_NODE],
    ),
    "no NodeAffinity, queues": (
        [row("a", vc="p")],
        of_nodes("vc", "p", "q"),
        without("NodeAffinity"),
        [f"the nodes' queues, {ANY_NODE}"],
    ),
    "no NodeAffinity, no rule": ([row("a")], "1x8gpu", without("NodeAffinity"), []),
    "Volcano without predicates": ([row("a", nodes=2)], "2x8gpu", volcano(), [SAME_NODE]),
    "Volcano's predicates off": ([row("a", nodes=2)], "2x8gpu", volcano(enablePredicate=False), [SAME_NODE]),
    "Volcano's ports off": (
        [row("a", nodes=2)],
        "2x8gpu",
        volcano(arguments={"predicate.NodePortsEnable": False}),
        [SAME_NODE],
    ),
    "Volcano's predicates on": ([row("a", nodes=2)], "2x8gpu", volcano(enablePredicate=True), []),
    "Volcano without topology": (
        [row("a", topology="rack")],
        "2x8gpu,rack=1",
        volcano(enablePredicate=True),
        [
            NO_TOPOLOGY + "network-topology-aware",
            "job default/job-000001: the job's hard networkTopology does nothing, as the plugin "
            "network-topology-aware is "
            "not enabled; add it to Volcano's configuration",
        ],
    ),
    "kube without topology": (
        [row("a", topology="rack")],
        "2x8gpu,rack=1",
        without("TopologyPlacementGenerator"),
        [NO_TOPOLOGY + "TopologyPlacementGenerator"],
    ),
    "unequal nodes": ([row("a", gpus=16, nodes=2)], ["1x8gpu", "1x4gpu"], FIFO, [OTHER_SPLIT]),
    "equal nodes": ([row("a", gpus=24, nodes=2)], "2x8gpu", FIFO, []),
    "unequal nodes, one asked": ([row("a", gpus=16, nodes=1)], ["1x8gpu", "1x4gpu"], FIFO, []),
    "unequal nodes, placed": ([row("a", nodes=2)], ["1x8gpu", "1x4gpu"], FIFO, []),
    "small GPU pods": (twice(), "2x4gpu", FIFO, [SPLIT.format("GPUs", "--pod-per-gpu")]),
    "small GPU pods, no wait": (twice(), "4x4gpu", FIFO, []),
    "small GPU pods, given": (twice(pods=2), "2x4gpu", FIFO, []),
    "pods of one GPU": (twice(gpus=2), "2x1gpu", FIFO, []),
    "pods of eight GPUs": (twice(gpus=12), "2x8gpu", FIFO, []),
    "CPUs": (twice(gpus=0, cpu=4), "2xcpu=2", FIFO, [SPLIT.format("CPUs", "one node with all the CPUs")]),
    "CPUs, one node": (twice(gpus=0, cpu=4), "1xcpu=4", FIFO, []),
    "pods of one CPU": (twice(gpus=0, cpu=2), "2xcpu=1", FIFO, []),
    "partitions": (
        PARTITIONS,
        of_nodes("partition", "p", "q"),
        {"policy": "easy"},
        [ONE_FIRST.format("partitions, unlike Slurm", "partition")],
    ),
    "partitions, no first job": (PARTITIONS, of_nodes("partition", "p", "q"), FIFO, []),
    "queues with nodes": (
        [*twice(vc="p"), row("c", vc="q")],
        of_nodes("vc", "p", "q"),
        {"policy": "strict-fifo"},
        [ONE_FIRST.format("queues and partitions, though each queue keeps to its nodes", "queue")],
    ),
    "one queue": (twice(), "1x8gpu", {"policy": "fairshare"}, [ONE_QUEUE]),
    "two queues": ([row("a", queue="x"), row("b", queue="y")], "1x8gpu", {"policy": "fairshare"}, []),
    "slots": (twice(gpus=1, cpu=1), "1x2gpu,cpu=2,pods=1", FIFO, [SLOTS]),
    "slots, no more GPUs": (twice(gpus=2, cpu=1), "1x3gpu,cpu=2,pods=1", FIFO, []),
    "slots, no more CPUs": (twice(gpus=1, cpu=2), "1x2gpu,cpu=3,pods=1", FIFO, []),
    "slots, never all used": ([*twice(), row("c", 300, gpus=1)], "1x8gpu,pods=2", FIFO, []),
    "slots, parts of a GPU": (twice(gpus=0.5), "1x1gpu,pods=1", FIFO | {"plugins": ["GPUSharing"]}, [SLOTS]),
    "slots, freed by an eviction": (
        [row("a", priority=0), row("b", 1, priority=9), row("c", 2, gpus=1, priority=0)],
        "1x8gpu,pods=2",
        {"retry": "on-release"},
        [FIRST_WAIT_ONLY],
    ),
    "evictions": ([row("a", priority=0), row("b", 1, priority=9)], "1x8gpu", {}, [FIRST_WAIT_ONLY]),
    "pods that never ran": (
        [row("a", gpus=12, pods=3, minimum=2), row("b", 500, gpus=12, pods=3, minimum=3)],
        "1x8gpu",
        FIFO,
        ["1 job started with its minimum number of pods, but has other pods that never ran"],
    ),
}


@pytest.mark.parametrize(("jobs", "nodes", "options", "caveats"), CASES.values(), ids=CASES)
def test_a_caveat_is_given_just_when_it_applies(jobs, nodes, options, caveats):
    summary = noted(jobs, nodes=nodes, full_engine=True, **options).summary
    assert but_never_started(summary.get("warnings", [])) == caveats
