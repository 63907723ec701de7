"""The reason that a replay gives for a pod or gang that was never placed."""

import pytest

from gangsched import replay_trace
from tests.plugins.queue_sort.elastic import gang, node, queue, replicas


@pytest.mark.parametrize("retry", ["on-release", "backoff"])
def test_a_child_that_is_denied_its_turn_until_its_job_goes_names_the_limit(retry):
    tree = replicas("a", "a", 3)
    start = [node("n0", 8), queue("a"), queue("b"), *tree, *gang("b", "b", 6, 1)]
    events = [{"gangsched_trace": 1}, {"t": 0, "add": start}, {"t": 60, "delete": tree[::-1]}]
    run = replay_trace(events, policy="proportion", retry=retry, quiet=True)
    reasons = [row["why"] for row in run.pods if row["pod"].startswith("default/a-r2")]
    assert reasons == ["deleted; passed over: queue a: nvidia.com/gpu 5 would exceed deserved 4"] * 2
