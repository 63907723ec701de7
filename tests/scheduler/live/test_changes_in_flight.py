"""The cluster changes between a cycle and its writes."""

import pytest

from tests.claim_manifests import BASE, claim, gpus, pvc, storage_class
from tests.scheduler.live.objects import gang, nodes, pod
from tests.scheduler.live.scripted import SteppedHost
from tests.scheduler.live.test_protection import failing, running


class FinelyStepped(SteppedHost):
    """Turns its loop as often as the real host, so that timers fire one by one."""

    def now(self):
        return int(super().now())

    def turn(self, seconds):
        for _ in range(seconds * 20):
            self.run(0.05)
        return sorted(self.bound)


@pytest.mark.parametrize("with_devices", [False, True])
@pytest.mark.parametrize("names", ["abc", "abcd"])
def test_a_gang_starts_although_a_member_was_replaced_before_its_first_binding(names, with_devices):
    pods = [pod(name, claims=[f"gpu-{name}"] if with_devices else []) for name in names]
    group, *members, replacement = gang("g", pods)
    group["spec"]["minMember"] = len(members)
    live = FinelyStepped(*BASE, gpus("n1", 0, 0, 0, 0), *(claim(f"gpu-{name}") for name in names), group, *members)
    live.fault = failing("/binding", 503)
    live.run()
    live.remove("a")
    live.put(replacement)
    live.fault = None
    assert live.turn(seconds=3) == list(names[1:])


@pytest.mark.parametrize("lost", ["g-0", "n2"])
@pytest.mark.parametrize("minimum, victims", [(2, []), (1, ["low-1"])])
def test_a_gang_that_loses_a_running_member_evicts_only_if_it_can_still_run(lost, minimum, victims):
    group, *members = gang("g", [pod("g-0", cpu=4, priority=9, nodeName="n2"), pod("g-1", cpu=4, priority=9)])
    group["spec"]["minMember"] = minimum
    usable, cordoned = nodes(2)
    cordoned["spec"] = {"unschedulable": True}
    live = SteppedHost(usable, cordoned, *running(1), group, *members, preempt=True)
    live.host.schedule()
    live.remove(lost)
    assert (len(live.settle()), live.evicted) == (len(victims), victims)
    assert any("is cancelled" in line for line in live.warnings) == (not victims)


@pytest.mark.parametrize("cpu, bound", [(2, {"p": "n1"}), (3, {})])
def test_a_binding_is_withdrawn_if_a_resized_pod_fills_its_node(cpu, bound):
    live = SteppedHost(*nodes(1), pod("growing", nodeName="n1"), pod("p", cpu=2))
    live.host.schedule()
    live.put(live.get("growing"), spec=pod("growing", cpu=cpu)["spec"])
    assert live.settle() == bound


def test_a_pod_that_ends_elsewhere_while_its_volume_is_awaited_stops_no_other():
    live = SteppedHost(*BASE, storage_class("slow"), pvc("data", of="slow"), pod("p", pvcs=["data"]))
    live.run()
    live.put(live.get("p"), spec={"nodeName": "n1"}, status={"phase": "Succeeded"})
    live.put(pod("other"))
    assert list(live.settle()) == ["other"]
