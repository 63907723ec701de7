"""What a user's plugin needs in order to take part in preemption: a handle, and counts that follow the snapshot."""

from dataclasses import dataclass

import pytest

from gangsched import Engine, PluginError, make_node, make_pod, make_pod_group
from gangsched.controllers import Controller
from gangsched_framework.api import Preemption, unschedulable

pod_or_gang = pytest.mark.parametrize("is_gang", [False, True], ids=["pod", "gang"])


def preempts(plugin, *, is_gang, cpu, priority):
    """Return whether a second pod takes the place of the first. Each asks for one of the node's CPUs."""
    engine = Engine(plugins=[plugin])
    engine.apply(make_node("n").capacity(cpu=cpu, pods=9).obj(), make_pod("first").requests(cpu=1).obj())
    engine.run()
    second = make_pod("second").requests(cpu=1).priority(priority)
    if is_gang:
        engine.apply(make_pod_group("g").min_count(1).priority(priority).obj())
        second = second.in_group("g")
    engine.apply(second.obj())
    engine.run_until("2m")
    return engine.bindings == {"default/second": "n"}


@dataclass
class Anyone(Preemption):
    least: int = 1

    def victims(self, preemptor, running):
        return running


@pod_or_gang
def test_the_error_for_an_instance_of_preemption_leads_to_the_fix(is_gang):
    with pytest.raises(PluginError, match="pass the class"):
        preempts(Anyone(), is_gang=is_gang, cpu=1, priority=0)
    assert preempts(Anyone, is_gang=is_gang, cpu=1, priority=0)


def test_the_error_for_a_constructor_that_reads_the_handle_too_early_leads_to_the_fix():
    class Early(Preemption):
        def __init__(self, args, handle):
            self.snapshot = self.handle.snapshot

    class Mended(Preemption):
        def __init__(self, args, handle):
            super().__init__(args, handle)
            self.snapshot = self.handle.snapshot

    with pytest.raises(PluginError, match=r"call super\(\).__init__\(args, handle\)"):
        Engine(plugins=[Early])
    assert preempts(Mended, is_gang=False, cpu=1, priority=9)


class LicenceByRecord(Controller):
    """Lets one pod run at a time, by its own record of the holders."""

    def __init__(self):
        self.holders = set()

    def pre_filter(self, state, pod, nodes):
        state.write("held", len(self.holders))
        return None, None

    def add_pod(self, state, pod, other, node):
        state.write("held", state.read("held") + 1)

    def remove_pod(self, state, pod, other, node):
        state.write("held", state.read("held") - 1)

    def filter(self, state, pod, node):
        return unschedulable("the licence is taken") if state.read("held") else None

    def reserve(self, state, pod, node_name):
        self.holders.add(pod.uid)

    def unreserve(self, state, pod, node_name):
        self.holders.discard(pod.uid)

    def deleted(self, obj):
        self.holders.discard(obj.uid)


class LicenceBySnapshot(LicenceByRecord):
    """Follows the manual's advice."""

    def __init__(self, args, handle):
        super().__init__()
        self.handle = handle

    def pre_filter(self, state, pod, nodes):
        present = {each.uid for node in self.handle.snapshot.all_nodes for each in node.pods.values()}
        state.write("held", len(self.holders & present))
        return None, None


def test_remove_pod_frees_what_a_victim_holds_only_for_a_lone_pod():
    assert preempts(LicenceByRecord, is_gang=False, cpu=8, priority=9)
    assert not preempts(LicenceByRecord, is_gang=True, cpu=8, priority=9)


@pod_or_gang
def test_counting_only_the_pods_in_the_snapshot_lets_every_job_preempt(is_gang):
    assert preempts(LicenceBySnapshot, is_gang=is_gang, cpu=8, priority=9)
