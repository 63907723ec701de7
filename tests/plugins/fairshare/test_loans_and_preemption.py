"""A loan evicts nothing, even if it is free in the cluster's totals and only the nodes' shapes keep the job out."""

import pytest

from gangsched_framework.testing import make_pod
from tests.plugins.queue_sort.elastic import gang, node, play, queue, victims
from tests.plugins.queue_sort.tables import job, starts
from tests.plugins.reclaim.borrowers import RETRIES

PREEMPTING = {"policy": "proportion", "plugins": ["DefaultPreemption"]}
LONE_POD = [make_pod("urgent").requests(gpu=8).priority(1000).in_queue("a").obj()]
GANG = gang("urgent", "a", 1, 1, priority=1000, gpu=8)


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize("urgent", [LONE_POD, GANG], ids=["pod", "gang"])
@pytest.mark.parametrize(("weight", "evicted"), [(1, {}), (2, {"old": 1})], ids=["by a loan", "within its share"])
def test_only_a_job_within_its_share_preempts_to_clear_a_node(urgent, retry, weight, evicted):
    """Queue b holds 4 GPUs. Of the other 12, which are free, queue a deserves 6 or 8."""
    cluster = [node("x", 8), node("y", 8), queue("a", weight), queue("b", 2), queue("c")]
    running = [make_pod(f"old-{name}").requests(gpu=2).in_queue("b").node(name).obj() for name in "xy"]
    incomplete = gang("incomplete", "c", 1, 2, gpu=8)
    _, reports = play([*cluster, *running, *incomplete], urgent, retry=retry, **PREEMPTING)
    assert victims(reports) == evicted


def test_both_paths_keep_a_loan_from_clearing_a_node():
    """The first two jobs take 5 GPUs of each node. Queue a deserves 3 of the other 6."""
    old = [job(name, "b", 5) | {"pods": 1} for name in ("first", "second")]
    rival = job("rival", "c", 8, submit=5) | {"pods": 1}
    urgent = job("urgent", "a", 4, submit=10, priority=1000) | {"pods": 1}
    queues = [queue("a"), queue("b", 4), queue("c")]
    assert starts([*old, rival, urgent], "2x8gpu", queues, **PREEMPTING)["urgent"] == 100
