"""The job-level path counts the slots of many unlike nodes at once."""

import pytest

from gangsched.replay.job_level.cluster import FEW_STATES, Cluster
from gangsched.replay.job_level.shapes import PodKind
from gangsched_framework.testing import make_node


@pytest.mark.parametrize("limit", [{"cpu": 30_000}, {"memory": 300}, {"gpus": 3}, {"pods": 4}, {"most": 2}], ids=str)
def test_the_tightest_limit_counts_on_each_node_that_accepts_the_pod(limit):
    nodes = [make_node("n").capacity(cpu=64, memory=700 + n, gpu=8, pods=9).obj() for n in range(FEW_STATES + 8)]
    cluster = Cluster([node.allocatable for node in nodes], {})
    all_but_the_first = (1 << len(nodes)) - 2
    kind = PodKind(**dict(cpu=0, memory=1, gpus=1, pods=1, scored_cpu=0, nodes=all_but_the_first, most=99) | limit)
    assert cluster.slots(kind) == 2 * (len(nodes) - 1)
