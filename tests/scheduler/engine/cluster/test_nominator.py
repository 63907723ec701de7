"""Nominations."""

from __future__ import annotations

import pytest
from attrs import evolve

from gangsched.engine.cluster.nominator import Nominator
from gangsched_framework.objects import Pod, PodStatus
from tests.queue.cluster import pod


def nominated(name: str, node: str) -> Pod:
    return evolve(pod(name), status=PodStatus(nominated_node_name=node))


def nominator(*known: Pod) -> Nominator:
    return Nominator({one.key: one for one in known}.get)


def names(found: Nominator, node: str) -> list[str]:
    found._check()
    return [one.name for one in found.nominated_pods(node)]


def test_a_nomination_comes_from_the_status_unless_a_node_is_given() -> None:
    p = nominated("p", "n1")
    found = nominator(p)
    found.add(p)
    assert (found.nominated_node(p), names(found, "n1")) == ("n1", ["p"])
    found.add(p, "n2")
    assert (found.nominated_node(p), names(found, "n1"), names(found, "n2")) == ("n2", [], ["p"])
    found.add(p, "")
    assert (found.nominated_node(p), names(found, "n2")) == ("", [])


def test_an_assigned_or_deleted_pod_is_not_nominated() -> None:
    p = nominated("p", "n1")
    found = nominator(p.bound_to("n2"))
    found.add(p)
    assert names(found, "n1") == []
    found = nominator()
    found.add(p)
    assert names(found, "n1") == []


def test_a_pod_in_no_queue_keeps_a_place_at_priority_0_of_its_nomination_until_it_is_heard_of_again() -> None:
    p = evolve(nominated("p", "n1"), priority=5, labels={"color": "red"})
    found = nominator(p)
    found.leave(p)
    assert names(found, "n1") == []
    found.add(p)
    found.leave(p)
    assert (names(found, "n1"), found.highest) == (["p"], 0)
    assert not found.nominated_pods("n1")[0].labels
    found.update(p, p)
    assert (list(found.nominated_pods("n1")), found.highest) == ([p], 5)


UPDATES = [
    ("row 107: both statuses empty: kept", "", "", "kept", "kept"),
    ("the new status says another node", "", "n2", "kept", "n2"),
    ("the status lost its node", "n1", "", "n1", ""),
    ("the status changed", "n1", "n2", "n1", "n2"),
    ("nothing known and nothing new", "", "", "", ""),
]


@pytest.mark.parametrize(
    ("before", "after", "memory", "expected"), [case[1:] for case in UPDATES], ids=[case[0] for case in UPDATES]
)
def test_a_nomination_when_its_pod_changes(before: str, after: str, memory: str, expected: str) -> None:
    old, new = nominated("p", before), nominated("p", after)
    found = nominator(new)
    found.add(old, memory)
    found.update(old, new)
    assert found.nominated_node(new) == expected
    assert [one is new for one in found.nominated_pods(expected)] == ([True] if expected else [])


def test_nominations_of_a_node_keep_their_order_and_end_with_the_pod() -> None:
    pods = [nominated(name, "n") for name in "cab"]
    found = nominator(*pods)
    for one in pods:
        found.add(one)
    found.delete(pods[1])
    assert names(found, "n") == ["c", "b"]
