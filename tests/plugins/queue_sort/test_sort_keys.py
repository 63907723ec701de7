"""What the fair sorts make of queues and jobs that hold nothing, and of changes while jobs wait."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods
from tests.plugins.queue_sort.elastic import gang, node, queue, sorted_by

FPGA = "example.com/fpga"
QUEUE_SORTS = ["QueueDRF", "DecayedUsage", "Proportion", "HDRF"]


def engine_with(sort, *objects):
    engine = Engine(config=sorted_by(sort), retry="backoff", on_warning=lambda _: None)
    engine.apply(*objects)
    return engine


def pod(name, team, **requests):
    return make_pod(name).requests(**requests or {"gpu": 1}).in_queue(team)


def order(engine):
    return [state.key.name for state in engine.queue_state().active]


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("once_ran", "ab")
@pytest.mark.parametrize("sort", QUEUE_SORTS)
def test_a_queue_that_gave_everything_back_at_once_ties_with_one_that_never_ran(sort, once_ran):
    engine = engine_with(sort, node("n", 8), queue("a"), queue("b"), pod("gone", once_ran).node("n").obj())
    order(engine)
    engine.delete("gone")
    engine.apply(pod("b", "b").obj(), pod("a", "a").obj())
    assert order(engine) == ["a", "b"]


@pytest.mark.parametrize("once_ran", "ab")
def test_a_job_that_gave_everything_back_ties_with_one_that_never_ran(once_ran):
    gone = make_pod("gone").requests(gpu=1).in_group(once_ran).node("n").obj()
    engine = engine_with("DRF", node("n", 8), gang("a", "default", 1, 1), gang("b", "default", 1, 1), gone)
    order(engine)
    engine.delete("gone")
    assert order(engine) == ["a", "b"]


@pytest.mark.parametrize("holder", "ab")
def test_without_nodes_all_jobs_tie(holder):
    stray = make_pod("stray").requests(gpu=1).in_group(holder).node("gone").obj()
    assert order(engine_with("DRF", gang("a", "default", 1, 1), gang("b", "default", 1, 1), stray)) == ["a", "b"]


def test_under_proportion_a_deleted_queue_has_priority_0_and_share_0():
    waiting = [pod(team, team).obj() for team in "abc"]
    engine = engine_with("Proportion", node("n", 8), map(queue, "abc"), pod("running", "b").node("n").obj(), waiting)
    assert order(engine) == ["a", "c", "b"]
    engine.delete(queue("b"))
    assert order(engine) == ["a", "b", "c"]


def test_proportions_key_is_current_even_before_the_shares_are_settled():
    pods = pod("running", "a", gpu=3).node("n").obj(), pod("waiting", "a", gpu=8).obj()
    engine = engine_with("Proportion", node("n", 4), queue("a"), pods)
    fair_order = engine.core.frameworks["default-scheduler"].fair_order
    assert fair_order.share_key("a") == (0, 3 / 4)


@pytest.mark.parametrize("sort", ["QueueDRF", "DecayedUsage"])
def test_the_only_unit_of_a_resource_is_a_whole_share(sort):
    cluster = make_node("n").capacity(cpu="1m", gpu=8, pods=110).obj()
    held = pod("all", "a", cpu="1m").node("n").obj(), pod("half", "b", gpu=4).node("n").obj()
    engine = engine_with(sort, cluster, queue("a"), queue("b"), held)
    engine.advance("1h")
    engine.apply(pod("a", "a").obj(), pod("b", "b").obj())
    assert order(engine) == ["b", "a"]


@pytest.mark.parametrize("sort", ["DRF", "QueueDRF", "HDRF"])
def test_a_dominant_share_stays_when_a_node_brings_a_new_resource(sort):
    running = make_pod("running").requests(gpu=1).in_group("a").node("n").obj()
    teams = "ab" if sort != "DRF" else "aa"
    jobs = gang("a", teams[0], 1, 1), gang("b", teams[1], 1, 1)
    engine = engine_with(sort, node("n", 8), queue("a"), queue("b"), jobs, running)
    assert order(engine) == ["b", "a"]
    engine.apply(make_node("new").capacity(**{FPGA: 1}).obj())
    assert order(engine) == ["b", "a"]


def test_past_usage_reorders_the_waiting_queues_as_time_passes():
    engine = engine_with("DecayedUsage", node("n", 8), queue("a"), queue("b"), pod("running", "a").node("n").obj())
    engine.apply(pod("a", "a").obj(), pod("b", "b").obj())
    assert order(engine) == ["a", "b"]
    engine.advance("1h")
    assert engine.step().entity.name == "b"


@pytest.mark.parametrize(("requests", "first"), [({"gpu": 1}, "a"), ({}, "b")], ids=["a GPU", "nothing"])
def test_under_gang_a_waiting_pod_counts_for_the_minimum_only_if_it_requests_nothing(requests, first):
    members = make_pods(2, "a").requests(**requests).in_group("a").obj()
    jobs = make_pod_group("a").min_count(2).obj(), members, gang("b", "default", 2, 2)
    assert order(engine_with("Gang", node("n", 8), jobs))[0] == first


def test_without_its_argument_capacity_reads_no_parent():
    queues = queue("lab", capability=1), queue("a", parent="lab")
    engine = engine_with("Capacity", node("n", 8), queues, gang("g", "a", 2, 2))
    engine.run()
    assert len(engine.bindings) == 2


@pytest.mark.parametrize(
    ("held", "refusal"),
    [
        ({"cpu": 2, "memory": "1Gi"}, "queue a is overused: cpu 2 of deserved 2"),
        ({"memory": "1Gi"}, "queue a is overused: memory 1Gi of deserved 1Gi"),
        ({"gpu": 1}, "queue a is overused: nvidia.com/gpu 1 of deserved 1"),
    ],
)
def test_proportion_names_the_first_resource_that_an_overused_queue_deserves(held, refusal):
    cluster = make_node("n").capacity(**held, pods=1).obj()
    pods = pod("running", "a", **held).node("n").obj(), pod("waiting", "a", **held).obj()
    assert engine_with("Proportion", cluster, queue("a"), pods).shares().queues[0].refusal == refusal


def test_under_proportion_a_queue_that_deserves_one_pod_starts_it():
    engine = engine_with("Proportion", node("n", 8), make_pod("requests-nothing").obj())
    engine.run()
    assert len(engine.bindings) == 1
