"""Changes that arrive in the middle of a cycle, and writes that a host makes afterwards."""

from __future__ import annotations

import pytest
from attrs import evolve

from gangsched.engine.kube.reconcile import TreeError, reconcile
from gangsched.engine.model.decisions import Evict, Nominate
from gangsched_framework.objects import PodStatus, Pool
from gangsched_framework.status import error
from tests.scheduler.engine.kube.cycles.harness import (
    Cluster,
    FilterByPod,
    binds,
    codes,
    inner,
    leaf,
    node,
    pod,
    victims,
)


@pytest.mark.parametrize(
    ("cpus", "is_broken", "code"),
    [([], False, "UnschedulableAndUnresolvable"), ([1], False, "Unschedulable"), ([1], True, "Error")],
    ids=["no node", "no room", "a plugin's error"],
)
def test_a_node_that_comes_while_a_plain_pod_fails_is_not_lost(cpus: list[int], is_broken: bool, code: str) -> None:
    answers = {"p": error("broken")} if is_broken else {}
    nodes = [node("small", cpu) for cpu in cpus]
    cluster = Cluster(
        nodes, pod("p", cpu=1 if is_broken else 2), plugins=[("filter", FilterByPod, {"answers": answers})]
    )
    assert codes(cluster.cycle(after_algorithm=lambda: cluster.add(node("late")))) == {"p": code}
    cluster.delete("p")
    cluster.add(pod("q", cpu=4))
    assert binds(cluster.cycle()) == {"q": "late"}


@pytest.mark.parametrize("pools", [[], [Pool("spare", template=node("new"), max=1)]], ids=["no pool", "a pool"])
def test_a_plugins_error_leads_to_a_backoff_and_not_to_a_wait_for_a_node(pools: list[Pool]) -> None:
    cluster = Cluster(
        node("n"), pools, pod("p"), plugins=[("filter", FilterByPod, {"answers": {"p": error("broken")}})]
    )
    cluster.cycle()
    assert cluster.where == {"p": "backoff"}


def test_a_victim_that_goes_before_the_preemption_is_not_evicted() -> None:
    cluster = Cluster(node("n", cpu=2), pod("a", on="n"), pod("b", on="n"), pod("high", cpu=2, priority=5))
    assert victims(cluster.cycle(after_algorithm=lambda: cluster.delete("a"))) == ["b"]
    assert cluster.nominated() == {"high": "n"}


def test_a_preemptor_clears_the_nomination_of_a_lower_pod_on_its_node() -> None:
    waiting = evolve(pod("mid", cpu=2, priority=3), status=PodStatus(nominated_node_name="n"))
    cluster = Cluster(node("n", cpu=2), pod("low", cpu=2, on="n"), waiting, pod("high", cpu=2, priority=5))
    report = cluster.cycle()
    assert [each for each in report.decisions if isinstance(each, Nominate)] == [Nominate("default/mid", "")]
    assert cluster.nominated() == {"high": "n"}


def test_a_status_without_a_node_makes_a_bound_pod_wait_again() -> None:
    cluster = Cluster(node("n"), pod("p", on="n"))
    cluster.core.update_status(cluster.pod("p"), "", PodStatus())
    assert cluster.where == {"p": "active"}
    assert (binds(cluster.cycle()), cluster.used_cpu()) == ({"p": "n"}, {"n": 1000})


def test_a_pod_that_somebody_binds_after_its_pop_is_not_tried() -> None:
    cluster = Cluster(node("n"), pod("p"))
    report = cluster.cycle(after_pop=lambda: cluster.change("p", node_name="n"))
    assert (report.pods, report.decisions) == ({}, ())


@pytest.mark.parametrize(("name", "kind"), [("g", "pod group"), ("mid", "composite pod group")])
def test_a_tree_fails_if_one_of_its_groups_moves_after_its_pop(name: str, kind: str) -> None:
    cluster = Cluster(node("n"), inner("top", 1), inner("mid", 1, "top"), leaf("g", 1, "mid"), pod("p", "g"))
    popped = cluster.core.world.forest.tree(inner("top").key)
    old = next(each for each in popped.walk() if each.key.name == name)
    cluster.change(name, parent_name="")
    with pytest.raises(TreeError) as caught:
        reconcile(old, cluster.core.world.forest)
    was = old.group.parent_name
    assert str(caught.value) == f"different parent in {kind} between snapshot ([unset]) and queued entity ({was})"


@pytest.mark.parametrize("of", ["", "g"], ids=["a pod", "a gang"])
def test_preemption_sees_the_nodes_as_the_algorithm_saw_them(of: str) -> None:
    cluster = Cluster(node("n", cpu=1), pod("low", on="n"), leaf("g", 1, priority=5), pod("p", of, priority=5))
    assert victims(cluster.cycle(after_algorithm=lambda: cluster.add(pod("high", priority=9, on="n")))) == ["low"]


@pytest.mark.parametrize("of", ["", "g"], ids=["a pod", "a gang"])
@pytest.mark.parametrize("is_terminating", [False, True])
def test_decide_returns_whether_a_pod_was_tried(of: str, is_terminating: bool) -> None:
    waiting = evolve(pod("p", of), deletion_timestamp=1 if is_terminating else None)
    assert Cluster(node("n"), leaf("g", 1), waiting).core.pop().decide() is not is_terminating


def test_a_leaf_whose_pods_all_terminate_does_not_stop_its_sibling() -> None:
    cluster = Cluster(
        node("n"), inner("top", 1), leaf("a", 1, "top"), leaf("b", 1, "top"), pod("p", "a"), pod("q", "b")
    )
    cluster.change("p", deletion_timestamp=1)
    assert binds(cluster.cycle()) == {"q": "n"}


def test_a_childs_minimum_that_changes_after_the_pop_counts() -> None:
    cluster = Cluster(node("n", cpu=1), inner("top", 1), leaf("g", 2, "top"), pod("p", "g"), pod("q", "g"))
    assert binds(cluster.cycle(after_pop=lambda: cluster.change("g", minimum=1))) == {"p": "n"}


def test_a_failure_is_not_written_to_a_new_pod_that_took_the_name_during_the_cycle() -> None:
    cluster = Cluster(node("n", cpu=1), pod("p", cpu=2))
    assert cluster.cycle(after_algorithm=lambda: cluster.change("p", uid="another")).decisions == ()


def test_a_preemption_changes_the_nominations_before_the_host_has_written_them() -> None:
    waiting = evolve(pod("mid", cpu=2, priority=3), status=PodStatus(nominated_node_name="n"))
    core = Cluster(node("n", cpu=2), pod("low", cpu=2, on="n"), waiting, pod("high", cpu=2, priority=5)).core
    report = core.step()
    assert [each.name for each in core.nominator.nominated_pods("n")] == ["high"]
    assert [each.node for each in report.decisions if isinstance(each, Evict)] == ["n"]
    assert report.pods["default/high"].nominated == "n"
