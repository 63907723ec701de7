"""Among many unlike nodes, the job-level path scores the nodes once for a run of equal pods."""

import random

import pytest

from gangsched import replay_trace
from gangsched.replay.job_level import cluster
from gangsched.replay.job_level.cluster import FEW_STATES, Cluster
from gangsched.replay.job_level.shapes import PodKind
from gangsched_framework.gpus import GPU
from gangsched_framework.resources import CPU
from gangsched_framework.testing import make_node


def test_a_gang_scores_the_nodes_once(monkeypatch):
    searches = []
    score = Cluster._scores
    monkeypatch.setattr(Cluster, "_scores", lambda *arguments: searches.append(1) or score(*arguments))
    nodes = [{"name": f"n{number}", "gpus": 8, "cpu": 64 + number} for number in range(FEW_STATES + 8)]
    gang = {"submit": 0, "duration": 9, "pods": 100, "gpus": 200}
    run = replay_trace([gang], nodes, policy="drf", quiet=True)
    assert (run.summary["path"], len(run.bindings), len(searches)) == ("job-level", 100, 1)


@pytest.mark.parametrize("seed", range(4))
def test_kept_scores_give_the_node_that_the_states_give(seed, monkeypatch):
    draw = random.Random(seed)
    nodes = [make_node("n").capacity(cpu=draw.randint(8, 24), gpu=8, pods=5).obj() for _ in range(6)]
    space = Cluster([node.allocatable for node in nodes], {CPU: 1, GPU: 2})
    kinds = [
        PodKind(cpu=cpu, memory=0, gpus=gpus, pods=1, scored_cpu=cpu, nodes=0b111111, most=99)
        for cpu, gpus in ((0, 0), (0, 2), (3000, 0), (1000, 4))
    ]
    kind = kinds[0]
    allowed = kind.nodes
    running = []

    def best(few_states):
        monkeypatch.setattr(cluster, "FEW_STATES", few_states)
        return space.best(kind, allowed)

    for _ in range(1500):
        kind = draw.choice(kinds) if draw.random() < 0.1 else kind
        allowed = draw.randrange(64) | draw.randrange(64) if draw.random() < 0.1 else allowed
        node = best(few_states=0)
        assert node == best(few_states=len(nodes))
        if running and draw.random() < 0.45:
            space.take(*running.pop(draw.choice([-1, 0])), -1)
            continue
        if draw.random() < 0.2:  # as a pod that goes to its nominated node
            node = draw.randrange(len(nodes))
        if node >= 0 and cluster.slots(space.nodes[node], kind):
            space.take(node, kind, 1)
            running.append((node, kind))
