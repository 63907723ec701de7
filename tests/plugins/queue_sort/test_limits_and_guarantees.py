"""What a queue's limit holds back, and what its guarantee keeps from preemption."""

import pytest

from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.testing import make_pod, make_pod_group
from tests.plugins.queue_sort.elastic import by_job, composite, gang, node, play, queue, sorted_by, victims

RETRIES = ["backoff", "on-release"]


@pytest.mark.parametrize("retry", RETRIES)
def test_a_large_optional_child_does_not_hold_its_tree_back(retry):
    tree = [*composite("t", "a", 1), *gang("t-x", "a", 1, 1, gpu=6), *gang("t-y", "a", 1, 1, gpu=2)]
    engine, _ = play([node("n", 8), queue("a", capability=4), *tree], config=sorted_by("Proportion"), retry=retry)
    assert list(engine.bindings) == ["default/t-y-0"]


@pytest.mark.parametrize("retry", RETRIES)
def test_a_large_optional_pod_does_not_hold_its_gang_back(retry):
    pods = [*gang("g", "a", 1, 1, gpu=6), make_pod("g-1").requests(gpu=2).in_group("g").obj()]
    engine, _ = play([node("n", 8), queue("a", capability=4), *pods], config=sorted_by("Proportion"), retry=retry)
    assert list(engine.bindings) == ["default/g-1"]


@pytest.mark.parametrize("retry", RETRIES)
def test_a_gang_whose_needed_pod_exceeds_the_limit_is_not_tried(retry):
    pods = [*gang("g", "a", 1, 2, gpu=6), make_pod("g-1").requests(gpu=2).in_group("g").obj()]
    _, reports = play([node("n", 8), queue("a", capability=4), *pods], config=sorted_by("Proportion"), retry=retry)
    assert reports == []


@pytest.mark.quick(only=["Proportion-backoff"])
@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize("sort", ["Proportion", "Capacity"])
def test_disabling_the_plugin_at_pre_filter_drops_its_limit(sort, retry):
    objects = [node("n", 8), queue("a", capability=4), *gang("g", "a", 1, 1, gpu=6)]
    assert play(objects, config=sorted_by(sort), retry=retry)[0].bindings == {}
    assert len(play(objects, config=sorted_by(sort, without_pre_filter=sort), retry=retry)[0].bindings) == 1


class Closed:
    name = "Closed"

    def tenant_key(self, tenant):
        return ()

    def overused(self, tenant):
        return ""

    def refuses(self, tenant, request):
        return "closed for all"


def test_a_plugin_that_has_no_pre_filter_keeps_its_limit():
    assert play([node("n", 8), queue("a"), *gang("g", "a", 1, 1)], plugins=[Closed()])[1] == []


def urgent(tenant, gpus, as_gang):
    if as_gang:
        return gang("urgent", tenant, gpus, gpus, priority=9)
    return [make_pod("urgent").requests(gpu=gpus).priority(9).annotation(QUEUE_NAME, tenant).obj()]


def preempted(sort, queues, preemptor, **arguments):
    """Queue ``a`` fills the node, and limits are off, so that only guarantees stand in the preemptor's way."""
    config = sorted_by("Priority", sort, without_pre_filter=sort if sort != "QueueDRF" else None, **arguments)
    return victims(play([node("n", 8), *queues, *gang("low", "a", 8, 1)], preemptor, config=config)[1])["low"]


@pytest.mark.parametrize("as_gang", [False, True])
@pytest.mark.parametrize("sort", ["Proportion", "Capacity"])
def test_preemption_takes_only_what_another_queue_holds_beyond_its_guarantee(sort, as_gang):
    queues = [queue("a", guarantee=6), queue("b")]
    assert preempted(sort, queues, urgent("b", 2, as_gang)) == 2
    assert preempted(sort, queues, urgent("b", 3, as_gang)) == 0


@pytest.mark.parametrize("arguments", [{}, {"Capacity": {"hierarchical": True}}], ids=["flat", "hierarchy"])
def test_the_pods_of_a_deleted_queue_have_no_guarantee(arguments):
    config = sorted_by("Priority", "Capacity", without_pre_filter="Capacity", **arguments)
    queues = queue("a", guarantee=4), queue("b", guarantee=4)
    engine, _ = play([node("n", 8), *queues, *gang("low", "a", 8, 1)], config=config)
    engine.delete(queue("a"))
    engine.apply(urgent("b", 5, as_gang=True))
    assert victims(engine.run()) == {"low": 5}


def test_a_guarantee_does_not_protect_a_job_from_its_own_queue():
    assert preempted("Proportion", [queue("a", guarantee=8)], urgent("a", 3, True)) == 3


def test_a_sort_that_ignores_guarantees_does_so_in_preemption_too():
    assert preempted("QueueDRF", [queue("a", guarantee=6), queue("b")], urgent("b", 3, True)) == 3


def test_a_parent_keeps_its_guarantee_against_outsiders_only():
    queues = [queue("top", parent="root", guarantee=6), queue("a", parent="top"), queue("sibling", parent="top")]
    queues.append(queue("outsider", parent="root"))
    hierarchy = {"Capacity": {"hierarchical": True}}
    assert preempted("Capacity", queues, urgent("outsider", 2, True), **hierarchy) == 2
    assert preempted("Capacity", queues, urgent("outsider", 3, True), **hierarchy) == 0
    assert preempted("Capacity", queues, urgent("sibling", 3, True), **hierarchy) == 3


def test_a_queue_below_its_guarantee_of_gpus_may_lose_pods_without_gpus():
    start = [node("n", 8), queue("a", guarantee=4), queue("b"), *gang("low", "a", 2, 1, cpu=32)]
    config = sorted_by("Priority", "Proportion", without_pre_filter="Proportion")
    engine, reports = play(start, gang("urgent", "b", 1, 1, priority=9, cpu=32), config=config)
    assert (victims(reports), by_job(engine.bindings)["urgent"]) == ({"low": 1}, 1)


def test_a_terminating_pod_does_not_cost_its_group_the_guarantee():
    group = make_pod_group("low").min_count(1).disruption("all").annotation(QUEUE_NAME, "a").obj()
    pods = [make_pod(f"low-{number}").requests(gpu=2).in_group("low").node("n") for number in range(4)]
    start = [node("n", 8), queue("a", guarantee=6), queue("b"), group, pods[0].terminating().obj()]
    config = sorted_by("Priority", "Proportion", without_pre_filter="Proportion")
    _, reports = play([*start, *(pod.obj() for pod in pods[1:])], urgent("b", 4, as_gang=True), config=config)
    assert reports
    assert not victims(reports)


def test_on_release_an_elastic_gang_whose_minimum_exceeds_the_limit_is_not_tried():
    assert play([node("n", 8), queue("a", capability=2), *gang("g", "a", 4, 3)], policy="proportion")[1] == []
