"""The steps of a group's cycle as its trace shows them, and what plugins at the rarer points make of it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import pytest
from attrs import evolve

from gangsched.config import default_config
from gangsched.engine.model.report import CycleReport
from gangsched.engine.model.settings import GroupScheduling
from gangsched.engine.placing.pod_algorithm import PodAlgorithm, heap_root
from gangsched.engine.scheduler import Scheduler
from gangsched_framework.interface import PodGroupPostFilterResult
from gangsched_framework.objects import PodStatus
from gangsched_framework.status import Code, Status, error, unresolvable, unschedulable
from gangsched_framework.testing import make_node, make_pod
from gangsched_plugins.default_registry import default_registry
from tests.scheduler.engine.kube.cycles.harness import (
    Cluster,
    FilterByPod,
    ReserveByPod,
    binds,
    codes,
    inner,
    leaf,
    messages,
    missed,
    node,
    pod,
    pods,
    tried,
    victims,
)

DOUBLE = GroupScheduling(evaluation="doubleRun")
WITHOUT_PLACEMENTS = {"TopologyAwareWorkloadScheduling": False, "CompositePodGroup": False}
NO_CPU = "0/1 nodes are available: 1 Insufficient cpu."


class Answers:
    """Gives ``args["answer"]`` at the extension point that it is enabled for."""

    name = "Answers"

    def __init__(self, args: Mapping[str, Any], handle: object) -> None:
        self.answer = args["answer"]

    def placement_feasible(self, state: object, group: object, progress: object) -> Any:
        return self.answer

    def pod_group_post_filter(self, state: object, root: object, schedule: Any) -> Any:
        schedule()
        return self.answer


def steps(report: CycleReport, *kinds: str) -> list[str]:
    """Each step with a dot for each level of its depth."""
    shown = (step for step in report.trace if step.kind in kinds)
    return [f"{'.' * step.depth}{step.kind} {step.subject.rpartition('/')[2]}: {step.text}" for step in shown]


def test_a_trace_shows_both_passes_at_the_depth_of_each_group() -> None:
    tree = [inner("root", 1), leaf("a", 1, "root"), leaf("b", 2, "root")]
    report = Cluster(node("n", cpu=3), tree, pods("a", 2), pods("b", 2), groups=DOUBLE).cycle()
    assert steps(report, "pod", "pass", "revert", "root") == [
        "..pod a-0: -> n",
        "pass root: second: what is left, beside the minimum",
        "..pod a-1: -> n",
        "..pod b-0: -> n",
        f"..pod b-1: {NO_CPU}",
        f"..revert b: {missed(2, 1, 1, 0)}",
        "root root: Success",
    ]


def test_a_trace_names_a_single_placement_and_reverts_nothing_if_no_pod_was_placed() -> None:
    report = Cluster(node("n", cpu=1, rack="1"), leaf("g", 1, topology="rack"), pods("g", 1, cpu=2)).cycle()
    assert steps(report, "placement", "pod", "revert")[:2] == ["placement g: 1", f".pod g-0: {NO_CPU}"]
    assert steps(report, "revert") == []


def test_a_trace_says_why_a_tree_is_not_tried() -> None:
    report = Cluster(node("n"), leaf("g", 1, priority=1), pods("g", 1, priority=2)).cycle()
    said = (
        "all pods in a pod group hierarchy should have the same priority as the root pod group's priority, got "
        '2 ("g-0") and 1 ("podgroup/default/g")'
    )
    assert steps(report, "early", "pod", "root") == [f"early g: {said}"]


@pytest.mark.parametrize(
    ("answer", "code", "said"),
    [
        (unschedulable("no"), "Unschedulable", "first placement status: no"),
        (Status(Code.WAIT), "Unschedulable", "0/1 placements are available, first placement status: "),
        (error("down"), "Error", "failed to evaluate placement feasibility: "),
    ],
)
def test_a_group_fails_with_its_feasibility_check(answer: Status, code: str, said: str) -> None:
    plugins = [("placementFeasible", Answers, {"answer": answer})]
    report = Cluster(node("n", rack="1"), leaf("g", topology="rack"), pods("g", 1), plugins=plugins).cycle()
    assert codes(report) == {"g-0": code}
    assert said in report.root.message


def test_without_placement_scores_the_first_feasible_placement_wins() -> None:
    nodes = [node("a", cpu=1, rack="1"), node("b", cpu=8, rack="2"), node("c", cpu=2, rack="3")]
    report = Cluster(nodes, leaf("g", 2, topology="rack"), pods("g", 2), disabled=["placementScore"]).cycle()
    assert (binds(report), steps(report, "scores")) == ({"g-0": "b", "g-1": "b"}, [])


@pytest.mark.parametrize(("status", "nominated"), [(None, {"g-0": "n"}), (unresolvable("no"), {})])
def test_a_post_filters_nominations_count_only_with_its_success(
    status: Status | None, nominated: dict[str, str]
) -> None:
    plugins = [("podGroupPostFilter", Answers, {"answer": (PodGroupPostFilterResult({"default/g-0": "n"}), status)})]
    options: dict[str, Any] = {"disabled": ["podGroupPostFilter"], "groups": GroupScheduling(victim_ranking=True)}
    cluster = Cluster(node("n", cpu=1), leaf("g", 1), pods("g", 1, cpu=2), plugins=plugins, **options)
    cluster.cycle()
    assert cluster.nominated() == nominated


def test_a_pod_that_cannot_be_reserved_again_after_a_vain_preemption_fails_its_group() -> None:
    plugins = [("reserve", ReserveByPod, {"answers": {"g-1": error("taken")}})]
    members = [pod("g-0", "g", on="n"), pod("g-1", "g"), pod("g-2", "g", cpu=9)]
    choices = GroupScheduling(extra_pod_preemption="anyFailed")
    cluster = Cluster(node("n"), leaf("g", 1), members, plugins=plugins, groups=choices)
    assert (codes(cluster.cycle()), cluster.used_cpu()) == ({"g-1": "Error", "g-2": "Error"}, {"n": 1000})


def test_hardest_first_ignores_a_resource_of_which_the_cluster_has_none() -> None:
    drained = make_node("n").capacity(cpu=4, gpu=0, pods=9).obj()
    on_gpus = make_pod("a-0").requests(cpu=1, gpu=1).in_group("a").obj()
    tree = [inner("root", 1), leaf("a", 1, "root"), leaf("b", 1, "root")]
    cluster = Cluster(drained, tree, on_gpus, pods("b", 1, cpu=2), groups=GroupScheduling(child_order="hardest"))
    assert tried(cluster.cycle()) == ["b-0", "a-0"]


def test_a_second_pass_works_without_placements() -> None:
    cluster = Cluster(node("n"), leaf("g", 1), pods("g", 2), groups=DOUBLE, gates=WITHOUT_PLACEMENTS)
    assert binds(cluster.cycle()) == {"g-0": "n", "g-1": "n"}


def test_a_refused_pod_keeps_the_room_of_its_nomination_while_its_victim_leaves() -> None:
    cluster = Cluster(node("n", cpu=2), pod("low", on="n"), pod("high", cpu=2, priority=5))
    cluster.host.evict = lambda decision: cluster.change("low", deletion_timestamp=1)
    cluster.cycle()
    cluster.add(evolve(node("n", cpu=2), labels={"new": "yes"}))
    cluster.core.activate([cluster.pod("high")])
    assert cluster.cycle().entity.name == "high"
    cluster.add(pod("small"))
    assert (binds(cluster.cycle()), cluster.nominated()) == ({}, {"high": "n"})


@pytest.mark.parametrize(
    ("totals", "chosen"),
    [([1], 0), ([1, 1, 1], 0), ([0, 1], 1), ([0, 1, 1], 1), ([0, 0, 1, 1], 3), ([0, 0, 1, 0, 1], 4), ([0, 1, 2, 0], 2)],
)
def test_in_upstreams_order_a_tie_goes_to_the_root_of_the_heap(totals: list[int], chosen: int) -> None:
    assert heap_root(totals) == chosen


def test_a_second_pass_that_alone_places_a_pod_is_a_success() -> None:
    tree = [inner("root", 1), leaf("a", 1, "root")]
    report = Cluster(node("n"), tree, pods("a", 1, on="n"), pods("a", 1, start=1), groups=DOUBLE).cycle()
    assert binds(report) == {"a-1": "n"}


def test_a_second_pass_that_places_no_pod_lets_the_tree_preempt() -> None:
    tree = [inner("root", 1, priority=5), leaf("a", 1, "root", 5)]
    running = [pod("a-0", "a", priority=5, on="n"), pod("low", on="n")]
    assert victims(Cluster(node("n", cpu=2), tree, running, pod("a-1", "a", priority=5), groups=DOUBLE).cycle()) == [
        "low"
    ]


def test_a_second_pass_ends_at_an_error_and_does_not_follow_a_failed_first_one() -> None:
    broken = [("filter", FilterByPod, {"answers": {"g-1": error("broken")}})]
    assert tried(Cluster(node("n"), leaf("g", 1), pods("g", 3), plugins=broken, groups=DOUBLE).cycle()) == [
        "g-0",
        "g-1",
    ]
    assert steps(Cluster(node("n", cpu=1), leaf("g", 2), pods("g", 3), groups=DOUBLE).cycle(), "pass") == []


def test_a_first_pass_places_nothing_for_a_group_with_its_minimum_even_without_the_pre_check() -> None:
    tree, choices = [inner("root", 2), leaf("a", 1, "root"), leaf("b", 1, "root")], evolve(DOUBLE, pre_check=False)
    cluster = Cluster(node("n", cpu=2), tree, pods("a", 1, on="n"), pods("a", 1, start=1), pods("b", 1), groups=choices)
    assert binds(cluster.cycle()) == {"b-0": "n"}


def test_an_error_of_one_pod_is_given_to_a_pod_that_had_found_no_node() -> None:
    broken = [("filter", FilterByPod, {"answers": {"g-1": error("broken")}})]
    report = Cluster(node("n"), leaf("g", 1), pod("g-0", "g", cpu=9), pod("g-1", "g"), plugins=broken).cycle()
    assert codes(report) == {"g-0": "Error", "g-1": "Error"}


def test_a_group_that_fits_no_placement_gives_the_reason_of_the_first() -> None:
    nodes = [node("a", cpu=1, rack="1"), node("b", cpu=2, rack="2")]
    report = Cluster(nodes, leaf("g", 3, topology="rack"), pods("g", 3)).cycle()
    assert f"first placement status: {missed(3, 1, 1, 1)}" in report.root.message


def test_hardest_first_goes_by_any_constraint_below_and_then_by_the_largest_share_of_any_pod() -> None:
    tree = [inner("root", 1), *(leaf(name, 1, "root") for name in "abc"), inner("z", 1, "root")]
    free = make_pod("a-0").in_group("a").obj()
    waiting = [free, pod("b-0", "b", cpu=2), pod("c-0", "c", cpu=1), pod("c-1", "c", cpu=3), pod("t-0", "t")]
    choices = GroupScheduling(child_order="hardest")
    cluster = Cluster(node("n", cpu=8, rack="1"), tree, leaf("t", 1, "z", topology="rack"), waiting, groups=choices)
    assert tried(cluster.cycle()) == ["t-0", "c-0", "c-1", "b-0", "a-0"]


def test_hardest_first_goes_by_a_pods_largest_share_and_puts_a_child_without_waiting_pods_last() -> None:
    tree = [inner("root", 1), *(leaf(name, 1, "root") for name in "abcd")]
    mostly_memory = make_pod("d-0").requests(cpu=1, memory="48Gi").in_group("d").obj()
    members = [pod("a-0", "a", on="n"), make_pod("b-0").in_group("b").obj(), pod("c-0", "c", cpu=4), mostly_memory]
    report = Cluster(node("n", cpu=8), tree, members, groups=GroupScheduling(child_order="hardest")).cycle()
    assert [key.name for key in report.groups] == ["root", "d", "c", "b", "a"]


@pytest.mark.parametrize(
    ("nodes", "percentage", "wanted"),
    [
        *[(99, 10, 99), (150, 10, 100), (1000, 99, 990), (1000, 100, 1000), (1000, 1, 100)],
        *[(249, 0, 122), (250, 0, 120), (1000, 0, 420), (9000, 0, 450)],
    ],
)
def test_how_many_feasible_nodes_end_the_search(nodes: int, percentage: int, wanted: int) -> None:
    """At 0, the percentage is 50 less one for each 125 nodes, and at least 5."""
    config = default_config()
    profile = evolve(config.profiles[0], percentage_of_nodes_to_score=percentage)
    (framework,) = Scheduler([profile], default_registry(), feature_gates=config.gates).frameworks.values()
    assert PodAlgorithm(None, None).wanted(framework, nodes) == wanted


class RefusingReserve(ReserveByPod):
    def reserve(self, state: object, pod: Any, node_name: str) -> Status | None:
        return self.answers.get(pod.name)


@pytest.mark.parametrize("of", ["", "g"], ids=["a pod", "a gang"])
def test_a_pod_that_reserve_refuses_gives_back_its_room_and_its_nomination(of: str) -> None:
    nominated = evolve(pod("p", of), status=PodStatus(nominated_node_name="n"))
    plugins = [("reserve", RefusingReserve, {"answers": {"p": unschedulable("no")}})]
    cluster = Cluster(node("n", cpu=1), nominated, [leaf("g", 1), pod("q", "g")] if of else [], plugins=plugins)
    assert binds(cluster.cycle()) == ({"q": "n"} if of else {})
    assert (cluster.nominated(), cluster.used_cpu()) == ({}, {"n": 1000 if of else 0})


def test_a_pod_that_reserve_refuses_waits_for_that_plugin_and_does_not_preempt() -> None:
    plugins = [("reserve", RefusingReserve, {"answers": {"p": unschedulable("no")}})]
    report = Cluster(node("n"), pod("p"), plugins=plugins).cycle()
    assert report.pods["default/p"].plugins == ("RefusingReserve",)
    assert messages(report) == {"p": "0/1 nodes are available: 1 no."}


class RefusingPreBind(ReserveByPod):
    def pre_bind(self, state: object, pod: object, node_name: str) -> Status | None:
        return error("no")


def test_a_failed_pre_bind_frees_the_node() -> None:
    plugins = [("preBind", RefusingPreBind, {})]
    cluster = Cluster(node("n"), pod("p"), plugins=plugins)
    assert (codes(cluster.cycle()), cluster.used_cpu()) == ({"p": "Error"}, {"n": 0})
