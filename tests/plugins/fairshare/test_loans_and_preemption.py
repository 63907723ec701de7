"""A loan evicts nothing, even if it is free in the cluster's totals and only the nodes' shapes keep the job out."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_pod
from tests.plugins.queue_sort.elastic import by_job, gang, node, play, queue, victims
from tests.plugins.queue_sort.tables import job, starts
from tests.plugins.reclaim.borrowers import RETRIES

PREEMPTING = {"policy": "proportion", "plugins": ["DefaultPreemption"]}
LONE_POD = [make_pod("urgent").requests(gpu=8).priority(1000).in_queue("a").obj()]
GANG = gang("urgent", "a", 1, 1, priority=1000, gpu=8)


def pod(name, team, gpus):
    return make_pod(name).requests(gpu=gpus).in_queue(team)


def leaving(victim):
    return victim.terminating().condition("DisruptionTarget", "True", "PreemptionByScheduler").obj()


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize("urgent", [LONE_POD, GANG], ids=["pod", "gang"])
@pytest.mark.parametrize(("weight", "evicted"), [(1, {}), (2, {"old": 1})], ids=["by a loan", "within its share"])
def test_only_a_job_within_its_share_preempts_to_clear_a_node(urgent, retry, weight, evicted):
    """Queue b holds 4 GPUs. Of the other 12, which are free, queue a deserves 6 or 8."""
    cluster = [node("x", 8), node("y", 8), queue("a", weight), queue("b", 2), queue("c")]
    running = [make_pod(f"old-{name}").requests(gpu=2).in_queue("b").node(name).obj() for name in "xy"]
    incomplete = gang("incomplete", "c", 1, 2, gpu=8)
    _, reports = play([*cluster, *running, *incomplete], urgent, retry=retry, **PREEMPTING)
    assert victims(reports) == evicted


def test_both_paths_keep_a_loan_from_clearing_a_node():
    """The first two jobs take 5 GPUs of each node. Queue a deserves 3 of the other 6."""
    old = [job(name, "b", 5) | {"pods": 1} for name in ("first", "second")]
    rival = job("rival", "c", 8, submit=5) | {"pods": 1}
    urgent = job("urgent", "a", 4, submit=10, priority=1000) | {"pods": 1}
    queues = [queue("a"), queue("b", 4), queue("c")]
    assert starts([*old, rival, urgent], "2x8gpu", queues, **PREEMPTING)["urgent"] == 100


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize(("kind", "bound"), [("pod", 1), ("gang", 3), ("elastic", 3)])
@pytest.mark.parametrize("priority", [100, 200], ids=["older", "higher"])
@pytest.mark.parametrize("plugins", [["DefaultPreemption"], ["DefaultPreemption", "Reclaim"]], ids=" and ".join)
def test_a_job_that_is_tried_before_its_queues_nominee_gets_its_loan(plugins, priority, kind, bound, retry):
    """Queue a deserves 8 GPUs. The job outranks ``own``, so it does not go last, and no release follows the binding."""

    engine = Engine(policy="proportion", plugins=plugins, retry=retry, on_warning=lambda _: None)
    engine.apply(node("x", 2), node("y", 14), queue("a"), queue("b"), pod("huge", "b", 20).obj())
    engine.apply(pod("own", "a", 1).node("y").obj(), pod("old", "b", 2).node("y").obj())
    engine.apply(leaving(pod("small", "b", 2).node("x")), leaving(pod("large", "b", 6).node("y")))
    if kind == "pod":
        engine.apply(pod("j", "a", 9).priority(priority).obj())
    else:
        engine.apply(gang("j", "a", 3, 3, priority=priority, gpu=3))
    if kind == "elastic":  # three times its smallest pod would need no loan
        engine.apply(make_pod("j-3").requests(gpu=1).priority(priority).in_group("j").obj())
    engine.run_until("1s")
    nominee = pod("nominee", "a", 2).priority(100).node_selector("kubernetes.io/hostname", "x")
    engine.apply(nominee.nominated("x").obj())
    engine.run_until("20s")
    assert not by_job(engine.bindings)["j"]

    engine.delete("pod/small")
    engine.delete("pod/large")
    engine.run_until("40s")
    # Without Reclaim, the elastic job has been nominated for three pods that include its small one, which starts too.
    has_nominated_extra = kind == "elastic" and "Reclaim" not in plugins
    assert by_job(engine.bindings)["j"] == bound + has_nominated_extra


@pytest.mark.quick(only=["on-release"])
@pytest.mark.parametrize("retry", RETRIES)
def test_an_arrival_retries_no_job_that_a_loan_covers_but_no_node_takes(retry):
    """Queue a is below its share, and a loan covers one more pod. No node has more than 3 GPUs free."""

    engine = Engine(policy="proportion", plugins=["DefaultPreemption", "Reclaim"], retry=retry)
    engine.apply([node(f"n{n}", 8) for n in range(4)], queue("a"), queue("b"))
    engine.apply([pod(f"old{n}", team, 5).priority(200).node(f"n{n}").obj() for n, team in enumerate("aaab")])
    engine.apply(pod("rival", "b", 8).obj(), pod("more", "b", 1).node("n3").obj())
    attempts = []
    for number in range(20):
        engine.apply(pod(f"j{number}", "a", 4).obj())
        attempts += engine.run_ready()
    assert len(attempts) == 21


def test_a_nominees_start_retries_no_job_of_another_queue():
    engine = Engine(policy="proportion", plugins=["DefaultPreemption", "Reclaim"], on_warning=lambda _: None)
    engine.apply([node(f"n{n}", 8) for n in range(10)], node("x", 8), queue("a"), queue("c", capability=8))
    engine.apply([leaving(pod(f"victim{n}", "a", 8).node(f"n{n}")) for n in range(10)])
    engine.apply(pod("low", "c", 1).node("x").obj(), pod("high", "c", 4).priority(500).node("x").obj())
    engine.apply([pod(f"refused{n}", "c", 6).priority(200).obj() for n in range(10)])
    engine.apply([pod(f"nominee{n}", "a", 8).priority(100).nominated(f"n{n}").obj() for n in range(10)])
    engine.run_until("20s")
    for n in range(10):
        engine.delete(f"pod/victim{n}")
    assert len(engine.run_ready()) == 20
    assert len(engine.bindings) == 10
