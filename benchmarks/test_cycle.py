"""The scheduling cycle on 500 nodes of 8 GPUs: lone pods, gangs, trees, racks and preemption."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods

NODES = [make_node(f"node-{i}").capacity(gpu=8, pods=110).label("rack", f"rack-{i // 10}").obj() for i in range(500)]
PODS = 4000

placing = pytest.mark.benchmark(group="cycle: 4,000 pods that fit")
failing = pytest.mark.benchmark(group="cycle: 200 trees with a subtree that fails")


def gang(builder, gpus=1, priority=0):
    """Return the builder's PodGroup as a gang of 4, and its pods."""
    group = builder.min_count(4).priority(priority).obj()
    return [group, *make_pods(4, group.name).requests(gpu=gpus).priority(priority).in_group(group).obj()]


def tree(builder, gpus):
    """Return the builder's CompositePodGroup with a gang for each pod size in ``gpus``. It needs all of them."""
    parent = builder.min_group_count(len(gpus)).obj()
    objects = [parent]
    for i, size in enumerate(gpus):
        objects += gang(make_pod_group(f"{parent.name}-{i}").parent(parent), gpus=size)
    return objects


@placing
def test_lone_pods(gangsched_benchmark):
    result = gangsched_benchmark(NODES, make_pods(PODS).requests(gpu=1).obj())

    assert (len(result.bindings), len(result.cycle_seconds)) == (PODS, PODS)


@placing
def test_gangs(gangsched_benchmark):
    gangs = [gang(make_pod_group(f"gang-{i}")) for i in range(PODS // 4)]

    result = gangsched_benchmark(NODES, *gangs)

    assert (len(result.bindings), len(result.cycle_seconds)) == (PODS, len(gangs))


@placing
def test_trees(gangsched_benchmark):
    trees = [tree(make_composite_pod_group(f"tree-{i}"), gpus=[1, 1]) for i in range(PODS // 8)]

    result = gangsched_benchmark(NODES, *trees)

    assert (len(result.bindings), len(result.cycle_seconds)) == (PODS, len(trees))


@placing
def test_gangs_in_racks(gangsched_benchmark):
    gangs = [gang(make_pod_group(f"gang-{i}").topology("rack")) for i in range(PODS // 4)]

    result = gangsched_benchmark(NODES, *gangs)

    rack_of = {node.name: node.labels["rack"] for node in NODES}
    for _group, *pods in gangs:
        assert len({rack_of[result.bindings[pod.key]] for pod in pods}) == 1


def time_failing_subtrees(gangsched_benchmark, gpus):
    """Time the cycles of trees that first try a subtree with these pod sizes, and then fall back on a spare gang.

    Return the status code of each of the subtree's gangs that the last cycle tried.
    """
    engine = Engine()
    engine.apply(NODES)
    for i in range(200):
        root = make_composite_pod_group(f"tree-{i}").min_group_count(1).obj()
        subtree = tree(make_composite_pod_group(f"tree-{i}-first").parent(root), gpus)
        engine.apply(root, subtree, gang(make_pod_group(f"tree-{i}-spare").parent(root)))
    reports = []

    result = gangsched_benchmark(lambda fork: reports.append(fork.run_ready()[-1]), start=engine)

    assert len(result.bindings) == 200 * 4
    assert all("spare" in pod for pod in result.bindings)
    return [code.name for group, code in reports[-1].raw.items() if "-first-" in group.name]


@failing
def test_subtree_rolled_back(gangsched_benchmark):
    """No node has 9 GPUs, so the cycle reverts the three gangs that it has assumed."""
    tried = time_failing_subtrees(gangsched_benchmark, gpus=[1, 1, 1, 9])

    assert tried == ["SUCCESS", "SUCCESS", "SUCCESS", "UNSCHEDULABLE"]


@failing
def test_subtree_stopped_early(gangsched_benchmark):
    """The first gang fails, so PlacementFeasible ends the subtree before the other three are tried."""
    tried = time_failing_subtrees(gangsched_benchmark, gpus=[9, 1, 1, 1])

    assert tried == ["UNSCHEDULABLE"]


@pytest.mark.benchmark(group="cycle: 50 gangs on full nodes")
def test_preemption(gangsched_benchmark):
    running = [make_pod(f"on-{node.name}").requests(gpu=8).node(node.name).obj() for node in NODES]
    urgent = [gang(make_pod_group(f"urgent-{i}"), gpus=8, priority=100) for i in range(50)]

    result = gangsched_benchmark(NODES, running, *urgent)

    assert len(result.evicted) == len(result.bindings) == 50 * 4
