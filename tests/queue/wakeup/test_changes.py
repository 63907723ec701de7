"""The events of a pod or node update."""

from __future__ import annotations

import pytest
from attrs import evolve

from gangsched_framework.events import ClusterEvent
from gangsched_framework.objects import Node, Pod, Taint
from gangsched_framework.pod_spec import Toleration
from gangsched_framework.testing import make_node, make_pod
from gangsched_queue.wakeup.changes import node_update_events, pod_update_events


def labels(events: tuple[ClusterEvent, ...]) -> list[str]:
    return [event.label.split("/", 1)[1] for event in events]


PLAIN = make_node("n").capacity(cpu=4).obj()
NODE_UPDATES: list[tuple[str, Node, Node, list[str]]] = [
    ("nothing relevant", PLAIN, evolve(PLAIN, uid="x"), []),
    ("cordoned", PLAIN, evolve(PLAIN, unschedulable=True), []),
    ("uncordoned", evolve(PLAIN, unschedulable=True), PLAIN, ["UpdateNodeTaint"]),
    ("allocatable", PLAIN, make_node("n").capacity(cpu=5).obj(), ["UpdateNodeAllocatable"]),
    ("a zero more", PLAIN, evolve(PLAIN, written_allocatable={"example.com/foo": 0}), ["UpdateNodeAllocatable"]),
    ("label", PLAIN, evolve(PLAIN, labels={"a": "b"}), ["UpdateNodeLabel"]),
    ("taint", PLAIN, evolve(PLAIN, taints=(Taint("a"),)), ["UpdateNodeTaint"]),
    ("condition", PLAIN, evolve(PLAIN, conditions=(("Ready", "True"),)), ["UpdateNodeCondition"]),
    ("annotation", PLAIN, evolve(PLAIN, annotations={"a": "b"}), ["UpdateNodeAnnotation"]),
    ("feature", PLAIN, evolve(PLAIN, declared_features=("a",)), ["UpdateNodeDeclaredFeature"]),
    (
        "everything at once, in the fixed order, the taint twice",
        evolve(PLAIN, unschedulable=True),
        evolve(
            make_node("n").capacity(cpu=5).obj(),
            labels={"a": "b"},
            taints=(Taint("a"),),
            conditions=(("Ready", "True"),),
            annotations={"a": "b"},
            declared_features=("a",),
        ),
        [
            "UpdateNodeTaint",
            "UpdateNodeAllocatable",
            "UpdateNodeLabel",
            "UpdateNodeTaint",
            "UpdateNodeCondition",
            "UpdateNodeAnnotation",
            "UpdateNodeDeclaredFeature",
        ],
    ),
]


@pytest.mark.parametrize(
    ("old", "new", "expected"), [case[1:] for case in NODE_UPDATES], ids=[case[0] for case in NODE_UPDATES]
)
def test_the_events_of_a_changed_node(old: Node, new: Node, expected: list[str]) -> None:
    assert labels(node_update_events(old, new)) == expected


ONE_CPU = make_pod("p").requests(cpu=1)
TWO_OF_TWO = make_pod("p").requests(cpu=2).allocated(cpu=2).obj()
TOLERANT = make_pod("p").tolerates("a").obj()
POD_UPDATES: list[tuple[str, Pod, Pod, list[str]]] = [
    ("nothing at all", ONE_CPU.obj(), ONE_CPU.obj(), ["Update"]),
    ("an annotation", ONE_CPU.obj(), ONE_CPU.annotation("a", "b").obj(), ["Update"]),
    ("a label", ONE_CPU.obj(), ONE_CPU.label("a", "b").obj(), ["UpdatePodLabel"]),
    ("less", ONE_CPU.obj(), make_pod("p").requests(cpu="999m").obj(), ["UpdatePodScaleDown"]),
    ("more", ONE_CPU.obj(), make_pod("p").requests(cpu=2).obj(), ["UpdatePodScaleUp"]),
    ("a new name", ONE_CPU.obj(), make_pod("p").requests(cpu=1, memory=0).obj(), ["UpdatePodScaleUp"]),
    ("a name less", make_pod("p").requests(cpu=1, memory=0).obj(), ONE_CPU.obj(), ["UpdatePodScaleDown"]),
    ("more, but its node had allocated that much", ONE_CPU.allocated(cpu=2).obj(), TWO_OF_TWO, ["Update"]),
    ("the node allocates less", TWO_OF_TWO, evolve(TWO_OF_TWO, spec=ONE_CPU.obj().spec), ["Update"]),
    ("the status shows less", ONE_CPU.allocated(cpu=2).obj(), ONE_CPU.obj(), ["UpdatePodScaleDown"]),
    ("the status shows more", ONE_CPU.obj(), ONE_CPU.allocated(cpu=2).obj(), ["UpdatePodScaleUp"]),
    ("below a milli", ONE_CPU.obj(), make_pod("p").requests(cpu="999.5m").obj(), ["Update"]),
    (
        "one less, another more",
        make_pod("p").requests(cpu=1, memory=5).obj(),
        make_pod("p").requests(cpu=2, memory=4).obj(),
        ["UpdatePodScaleDown", "UpdatePodScaleUp"],
    ),
    ("one gate of two", make_pod("p").gate("a", "b").obj(), make_pod("p").gate("b").obj(), ["Update"]),
    ("the last gate", make_pod("p").gate("b").obj(), make_pod("p").obj(), ["UpdatePodSchedulingGatesEliminated"]),
    ("a toleration more", make_pod("p").obj(), TOLERANT, ["UpdatePodToleration"]),
    (
        "another toleration",
        TOLERANT,
        evolve(TOLERANT, spec=evolve(TOLERANT.spec, tolerations=(Toleration("b"),))),
        ["Update"],
    ),
    (
        "everything at once, in the fixed order",
        make_pod("p").requests(cpu=1, memory=5).gate("a").obj(),
        make_pod("p").requests(cpu=2, memory=4).label("a", "b").tolerates("a").obj(),
        [
            "UpdatePodLabel",
            "UpdatePodScaleDown",
            "UpdatePodScaleUp",
            "UpdatePodSchedulingGatesEliminated",
            "UpdatePodToleration",
        ],
    ),
]


@pytest.mark.parametrize(
    ("old", "new", "expected"), [case[1:] for case in POD_UPDATES], ids=[case[0] for case in POD_UPDATES]
)
def test_the_events_of_a_changed_pod(old: Pod, new: Pod, expected: list[str]) -> None:
    assert labels(pod_update_events(old, new)) == expected


@pytest.mark.parametrize(("node", "resource"), [("", "TargetPod"), ("n", "AssignedPod")])
def test_a_waiting_pod_is_its_own_target(node: str, resource: str) -> None:
    old = make_pod("p").node(node).obj()
    assert [event.label for event in pod_update_events(old, old)] == [f"{resource}/Update"]
