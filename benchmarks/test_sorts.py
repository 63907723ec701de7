"""The queue sorts: 20 teams submit 50 gangs each, one team after another, and the cluster has space for half."""

from collections import Counter

import pytest

from gangsched_framework.testing import make_node, make_pod_group, make_pods, make_queue

NODES = [make_node(f"node-{i}").capacity(gpu=8, pods=110).obj() for i in range(250)]


def team(name):
    """Return a team's queue, and its gangs in the namespace of the same name."""
    objects = [make_queue(name).obj()]
    for i in range(50):
        group = make_pod_group(f"job-{i}", name).min_count(4).in_queue(name).obj()
        objects += [group, *make_pods(4, group.name, name).requests(gpu=1).in_group(group).obj()]
    return objects


@pytest.mark.benchmark(group="sorts: 1,000 gangs in 20 queues (proportion tries only the 500 within their shares)")
@pytest.mark.parametrize("policy", ["fifo", "drf", "hdrf", "proportion"])
def test_sort(gangsched_benchmark, policy):
    result = gangsched_benchmark(NODES, *(team(f"team-{i:02}") for i in range(20)), policy=policy)

    # Under fifo, the first ten teams take all GPUs. A fair sort gives each team the same.
    gpus_by_team = Counter(pod.partition("/")[0] for pod in result.bindings)
    assert list(gpus_by_team.values()) == ([200] * 10 if policy == "fifo" else [100] * 20)
    # Proportion tries no gang of a queue that has its deserved share. The other sorts try and reject those gangs.
    assert len(result.cycle_seconds) == (500 if policy == "proportion" else 1000)
