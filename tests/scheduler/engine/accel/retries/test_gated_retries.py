"""A replay runs the retries of a tree that PreEnqueue or ``minResources`` may stop before any node is tried."""

import pytest

from benchmarks.replays.trace_shapes import tree_trace
from benchmarks.switches import OFF
from gangsched import Engine, replay_trace
from gangsched_framework.api import unresolvable
from gangsched_framework.testing import make_node, make_pod, make_pod_group


class Pause:
    def __init__(self, args, handle):
        self.clock = handle.clock

    def pre_enqueue(self, pod):
        return unresolvable("paused") if 35 <= self.clock.time // 10**9 < 50 else None


class TreePause(Pause):
    pre_enqueue_scope = "tree"


class ReadsThePod:
    pre_enqueue_scope = "pod"

    def pre_enqueue(self, pod):
        return None


@pytest.mark.parametrize("plugin", [Pause, TreePause])
def test_a_plugin_may_hold_back_a_tree_that_has_failed(plugin):
    def waits():
        events = list(tree_trace(10, 3, sizes=(1, 2), gap=3, longest=90))
        return replay_trace(events, plugins=[plugin], quiet=True).summary["waiting_seconds"]

    fast = waits()
    with OFF["skipped retries"]():
        assert fast == waits()


def test_retries_are_skipped_if_the_plugin_reads_only_the_pod():
    engine = Engine(plugins=[ReadsThePod], idle=True)
    engine.apply(make_node("n").obj(), make_pod_group("g").min_count(1).obj())
    engine.apply(make_pod("p").requests(gpu=1).in_group("g").obj())
    engine.run_until(100 * 10**9)
    assert engine.core.retries.skipped > 5


def test_min_resources_become_the_cause_of_a_wait_while_the_gang_lacks_space():
    def pod(name, gpus, seconds=53):
        return make_pod(name).requests(gpu=gpus).annotation("gangsched.dev/duration", f"{seconds}s")

    group = {"apiVersion": "scheduling.x-k8s.io/v1alpha1", "kind": "PodGroup", "metadata": {"name": "g"}}
    group["spec"] = {"minMember": 2, "minResources": {"nvidia.com/gpu": 2}}
    events = [
        {"gangsched_trace": 1},
        {"t": 0, "add": [make_node("n").capacity(gpu=8, pods=9).obj(), pod("first", 4).obj()]},
        {"t": 1, "add": [group, *(pod(f"g-{gpus}", gpus).in_group("g").obj() for gpus in (3, 5))]},
        {"t": 5, "add": pod("second", 4, seconds=48).obj()},
    ]
    fast = replay_trace(events, causes=True, quiet=True).summary["causes"]
    with OFF["trees without space"]():
        assert fast == replay_trace(events, causes=True, quiet=True).summary["causes"]
