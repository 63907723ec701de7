"""What a cycle reports and leaves behind if a later walk over its tree fails."""

from gangsched.engine.kube import group_cycle, turns
from gangsched_framework.status import unschedulable
from tests.plugins.queue_sort.elastic import by_job, composite, gang, node
from tests.scheduler.engine.kube.test_turns import QUEUES, NeedsThreePods, first_cycle


class ReservesLastChildOnce:
    def __init__(self):
        self.reserved, self.is_used_up = set(), False

    def reserve(self, state, pod, node_name):
        if pod.group_name == "a-y":
            if self.is_used_up:
                return unschedulable("used up")
            self.is_used_up = True
        self.reserved.add(pod.name)
        return None

    def unreserve(self, state, pod, node_name):
        self.reserved.discard(pod.name)


def test_a_first_walk_that_cannot_be_assumed_again_is_reverted(monkeypatch):
    tree, plugin = [*composite("a", "a", 2), *gang("a-x", "a", 3, 1), *gang("a-y", "a", 1, 1)], ReservesLastChildOnce()
    objects = [node("n0", 8), *QUEUES, *tree, *gang("b", "b", 8, 8)]

    def checked_turn(*arguments):
        result = turns.run_turn(*arguments)
        assert result.ok or not plugin.reserved  # the cycle would hide this, since it reverts again at its end
        return result

    monkeypatch.setattr(group_cycle, "run_turn", checked_turn)
    engine, _ = first_cycle(objects, plugins=[NeedsThreePods, plugin])
    assert "used up" in engine.cluster.pods["default/a-y-0"].condition("PodScheduled").message
    assert (engine.bindings, plugin.reserved) == ({}, set())
    engine.run_ready()
    assert by_job(engine.bindings) == {"b": 8}


def test_a_tree_that_also_fails_with_its_minimums_first_reports_its_first_failure():
    # The first walk leaves a-y no GPU. The second leaves it one, but it lacks CPUs in both.
    tree = [*composite("a", "a", 2), *gang("a-x", "a", 2, 1), *gang("a-y", "a", 1, 1, gpu=1, cpu=99)]
    engine, _ = first_cycle([node("n0", 2), *QUEUES, *tree])
    assert "Insufficient nvidia.com/gpu" in engine.cluster.pods["default/a-y-0"].condition("PodScheduled").message
