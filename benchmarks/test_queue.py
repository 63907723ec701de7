"""The scheduling queue: what it costs to hold pods back, and to release them."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod_group, make_pods

pytestmark = pytest.mark.benchmark(group="queue")


def node(name, gpus):
    return make_node(name).capacity(gpu=gpus, pods=110).obj()


def gang(name, pods):
    """Return a gang that needs 8 pods, and as many of them as have arrived."""
    return [make_pod_group(name).min_count(8).obj(), *make_pods(pods, name).requests(gpu=1).in_group(name).obj()]


def test_gangs_wait_for_quorum(gangsched_benchmark):
    """PreEnqueue holds 1,000 gangs that lack one pod, and lets the complete one pass."""
    incomplete = [gang(f"gang-{i}", pods=7) for i in range(1000)]

    result = gangsched_benchmark(node("node", gpus=8), *incomplete, gang("complete", pods=8))

    assert len(result.cycle_seconds) == 1  # no other gang had a cycle
    assert len(result.bindings) == 8


def test_event_releases_backlog(gangsched_benchmark):
    """A new node requeues 2,000 unschedulable pods, and has space for 8 of them."""
    engine = Engine()
    engine.apply(node("old", gpus=0), make_pods(2000).requests(gpu=1).obj())
    engine.run_ready()
    engine.advance(60)  # their backoff ends, so they wait only for an event
    assert len(engine.queue_state().parked) == 2000

    result = gangsched_benchmark(node("new", gpus=8), start=engine)

    assert (result.pods, len(result.bindings)) == (2000, 8)


def test_backoff_releases_backlog(gangsched_benchmark):
    """The backoff of 500 rejected gangs ends, and they start on nodes that came meanwhile."""
    engine = Engine()
    engine.apply(node("old", gpus=0), *(gang(f"gang-{i}", pods=8) for i in range(500)))
    engine.run_ready()
    engine.apply([node(f"new-{i}", gpus=8) for i in range(500)])
    assert len(engine.queue_state().backoff) == 500

    def retry(fork):
        fork.advance(60)
        fork.run_ready()

    result = gangsched_benchmark(retry, start=engine)

    assert len(result.bindings) == 500 * 8
