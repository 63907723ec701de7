"""The cluster event that each change sends to the hints of a parked pod."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

import pytest
from attrs import evolve

from gangsched_framework.events import Action, ClusterEvent, ClusterEventWithHint, Hint, Resource
from gangsched_framework.objects import QUEUE_NAME, Condition, Pod, PodStatus, Queue
from gangsched_framework.status import Status, error, unresolvable
from tests.scheduler.engine.kube.cycles.harness import Cluster, ReserveByPod, inner, leaf, node, pod

RESOURCES = Resource.ASSIGNED_POD, Resource.POD_GROUP, Resource.COMPOSITE_POD_GROUP, Resource.QUEUE, Resource.NODE


class Hearing:
    """Refuses the pod ``parked``, and notes each event that is offered to it in ``args["heard"]``."""

    name = "Hearing"

    def __init__(self, args: Mapping[str, Any], handle: object) -> None:
        self._note = args["heard"]

    def filter(self, state: object, pod: Pod, node: object) -> Status | None:
        return unresolvable("no") if pod.name == "parked" else None

    def events_to_register(self) -> list[ClusterEventWithHint]:
        actions = Action.ADD, Action.UPDATE, Action.DELETE
        events = (ClusterEvent(resource, action) for resource in RESOURCES for action in actions)
        return [ClusterEventWithHint(event, partial(self._hint, event.label.split("/")[-2:])) for event in events]

    def _hint(self, label: list[str], *_: object) -> Hint:
        self._note(" ".join(label))
        return Hint.SKIP


def gated(name: str, scheduler: str = "default-scheduler", nominated: str = "n") -> Pod:
    made = evolve(pod(name, priority=5), scheduler_name=scheduler, scheduling_gates=("wait",))
    return evolve(made, status=PodStatus(nominated_node_name=nominated))


SHOWN = Condition("Shown", "True")
CHANGES: dict[str, tuple[Callable[[Cluster], object], list[str]]] = {
    "a group comes": (lambda c: c.add(leaf("new")), ["PodGroup Add"]),
    "a composite comes": (lambda c: c.add(inner("new")), ["CompositePodGroup Add"]),
    "a group changes": (lambda c: c.change("g", minimum=2), ["PodGroup Update"]),
    "a composite changes": (lambda c: c.change("top", minimum=2), ["CompositePodGroup Update"]),
    "a group is created anew": (lambda c: c.change("g", uid="another"), ["PodGroup Delete", "PodGroup Add"]),
    "a group goes": (lambda c: c.core.delete(leaf("g")), ["PodGroup Delete"]),
    "a composite goes": (lambda c: c.core.delete(inner("top")), ["CompositePodGroup Delete"]),
    "a group gets a condition": (lambda c: c.core.update_group_status(leaf("g").key, SHOWN), ["PodGroup Update"]),
    "a queue comes": (lambda c: c.add(Queue(name="new")), ["Queue Add"]),
    "a queue changes": (lambda c: c.add(Queue(name="q")), ["Queue Update"]),
    "a queue goes": (lambda c: c.core.delete(Queue(name="q")), ["Queue Delete"]),
    "a node goes": (lambda c: c.delete("spare"), ["Node Delete"]),
    "a bound pod comes": (lambda c: c.add(pod("new", on="n")), ["AssignedPod Add"]),
    "a bound pod changes": (lambda c: c.change("bound", labels={"a": "b"}), ["AssignedPod Update"]),
    "a bound pod goes": (lambda c: c.delete("bound"), ["AssignedPod Delete"]),
    "a pod is bound": (lambda c: (c.add(pod("new")), c.cycle()), ["AssignedPod Add"]),
    "a nominated pod goes": (lambda c: c.delete("own"), ["AssignedPod Delete"]),
    "a pod without a nomination goes": (lambda c: c.delete("plain"), []),
    "a nominated pod of another scheduler goes": (lambda c: c.delete("theirs"), []),
    "a pod loses its nomination": (lambda c: c.change("own", status=PodStatus()), ["AssignedPod Delete"]),
    "a pod keeps its nomination": (lambda c: c.change("own", annotations={"a": "b"}), []),
    "a pod gets a nomination": (lambda c: c.change("plain", status=PodStatus(nominated_node_name="n")), []),
}


@pytest.mark.parametrize(("change", "events"), CHANGES.values(), ids=CHANGES)
def test_a_change_sends_its_event(change: Callable[[Cluster], object], events: list[str]) -> None:
    heard: list[str] = []
    own = gated("own"), gated("plain", nominated="")
    objects = node("n"), node("spare"), leaf("g", 1), inner("top", 1), Queue(name="q"), pod("bound", on="n")
    cluster = Cluster(
        objects, own, gated("theirs", "other"), pod("parked"), plugins=[("filter", Hearing, {"heard": heard.append})]
    )
    cluster.cycle()
    heard.clear()
    change(cluster)
    assert heard == events


SHARE_CHANGES: dict[str, tuple[Callable[[Cluster], object], int]] = {
    "a pending pod goes": (lambda c: c.delete("pending"), 1),
    "a bound pod starts to terminate": (lambda c: c.change("bound", deletion_timestamp=1), 1),
    "a terminating pod changes": (lambda c: c.change("leaving", labels={"a": "b"}), 0),
    "a bound pod changes": (lambda c: c.change("bound", labels={"a": "b"}), 0),
    "a running group moves to another queue": (lambda c: c.change("g", annotations={QUEUE_NAME: "other"}), 1),
    "a running group goes": (lambda c: c.delete("g"), 1),
    "a group without pods comes": (lambda c: c.add(leaf("new")), 0),
}


@pytest.mark.parametrize(("change", "count"), SHARE_CHANGES.values(), ids=SHARE_CHANGES)
def test_a_change_of_what_a_queue_requests_sends_a_queue_update(
    change: Callable[[Cluster], object], count: int
) -> None:
    heard: list[str] = []
    cluster = Cluster(plugins=[("filter", Hearing, {"heard": heard.append})])
    accounts = cluster.core.world.keep_accounts(cluster.core.snapshot)
    accounts.are_read_by_plugins = True  # accounts that only measure the shares send no event
    group, leaving = evolve(leaf("g", 1), annotations={QUEUE_NAME: "q"}), pod("leaving", on="n")
    cluster.add(node("n"), Queue(name="q"), Queue(name="other"), group, pod("bound", "g", on="n"))
    cluster.add(evolve(leaving, deletion_timestamp=1), gated("pending", nominated=""), pod("parked"))
    cluster.cycle()
    heard.clear()
    change(cluster)
    assert heard.count("Queue Update") == count


class FailsPreBind(ReserveByPod):
    def pre_bind(self, state: object, pod: Pod, node_name: str) -> Status:
        return error("down")


def test_a_pod_that_fails_at_pre_bind_announces_its_node_as_freed() -> None:
    heard: list[str] = []
    plugins = [("filter", Hearing, {"heard": heard.append}), ("preBind", FailsPreBind, {})]
    cluster = Cluster(node("n"), pod("parked"), pod("second"), plugins=plugins)
    cluster.cycle()
    cluster.cycle()
    assert heard == ["AssignedPod Delete"]
