"""The queue sorts: 20 teams submit 50 gangs each, one team after another, and the cluster has space for half."""

from collections import Counter

import pytest

from gangsched_framework.testing import make_node, make_pod_group, make_pods

NODES = [make_node(f"node-{i}").capacity(gpu=8, pods=110).obj() for i in range(250)]


def team(name):
    """Return a team's queue, and its gangs in the namespace of the same name."""
    objects = [{"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": {"name": name}}]
    for i in range(50):
        group = make_pod_group(f"job-{i}", name).min_count(4).annotation("scheduling.volcano.sh/queue-name", name).obj()
        objects += [group, *make_pods(4, group.name, name).requests(gpu=1).in_group(group).obj()]
    return objects


@pytest.mark.benchmark(group="sorts: 1,000 gangs in 20 queues")
@pytest.mark.parametrize("policy", ["fifo", "drf", "hdrf", "proportion"])
def test_sort(gangsched_benchmark, policy):
    result = gangsched_benchmark(NODES, *(team(f"team-{i:02}") for i in range(20)), policy=policy)

    # Under fifo, the first ten teams take all GPUs. A fair sort gives each team the same.
    gpus_by_team = Counter(pod.partition("/")[0] for pod in result.bindings)
    assert list(gpus_by_team.values()) == ([200] * 10 if policy == "fifo" else [100] * 20)
