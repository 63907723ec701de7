"""Under the sort Proportion, the deserved amounts leave room for every guarantee that a queue asks for."""

import random
from collections import Counter

import numpy as np
import pytest
from attrs import evolve

from gangsched import Engine, make_node, make_pods, make_queue, replay_trace
from gangsched_framework.api import GPU
from gangsched_plugins.fairshare.levelled import levelled


def divided(total, weights, request, guarantee, limit=None):
    request, guarantee, limit = (np.array(each, float) for each in (request, guarantee, limit or request))
    return levelled(total, weights=np.array(weights), request=request, guarantee=guarantee, limit=limit).tolist()


@pytest.mark.parametrize(
    ("weights", "wanted", "guarantee", "limit", "deserved"),
    [
        ([1, 1, 1], [12, 12, 12], [8, 0, 0], None, [8, 2, 2]),
        ([1, 1, 3], [12, 12, 12], [8, 0, 0], None, [8, 1, 3]),
        ([1, 1, 1], [12, 12, 12], [2, 0, 0], None, [4, 4, 4]),
        ([1, 1, 1], [12, 1, 12], [5, 0, 0], None, [5.5, 1, 5.5]),
        ([1, 1, 1], [12, 12, 12], [5, 0, 0], [12, 1, 2], [9, 1, 2]),
        ([1, 1, 1], [2, 12, 12], [6, 0, 0], None, [6, 5, 5]),
        ([1, 1, 1], [3, 2, 1], [1, 0, 0], None, [3, 2, 1]),
        ([1, 1, 1], [12, 12, 12], [8, 8, 0], None, [8, 8, 0]),
        ([0, 0, 1], [12, 12, 2], [3, 0, 0], None, [3, 0, 2]),
    ],
)
def test_the_division_of_twelve(weights, wanted, guarantee, limit, deserved):
    assert divided(12, weights, wanted, guarantee, limit) == deserved


def test_random_divisions_use_up_what_is_wanted_and_no_more():
    draw = random.Random(0)
    for _ in range(300):
        count, total = draw.randint(1, 6), draw.uniform(20, 60)
        wanted = [draw.uniform(0, 30) for _ in range(count)]
        guarantee = [draw.choice((0, draw.uniform(0, total / count))) for _ in range(count)]
        deserved = np.array(divided(total, [draw.randint(1, 7) for _ in range(count)], wanted, guarantee))
        assert (deserved >= guarantee).all()
        assert np.minimum(deserved, wanted).sum() == pytest.approx(min(total, sum(wanted)))


QUEUES = [make_queue("a").obj(), make_queue("b").obj(), make_queue("prod").guarantee(gpu=8).obj()]


def contest(policy, **pods):
    engine = Engine(policy=policy)
    engine.apply(make_node("n").capacity(gpu=12, cpu=90).obj(), QUEUES)
    engine.apply(make_pods(count, name).requests(gpu=1, cpu=1).in_queue(name).obj() for name, count in pods.items())
    engine.run()
    return engine


def held(engine):
    return Counter(engine.cluster.pods[key].name.partition("-")[0] for key in engine.bindings)


def deserved_gpus(engine):
    return {queue.name: queue.deserved[GPU] for queue in engine.shares().queues if queue.deserved}


def test_a_waiting_queue_gets_its_guarantee_and_the_rounds_show_it():
    engine = contest("proportion", a=12, b=12, prod=12)
    assert held(engine) == deserved_gpus(engine) == {"a": 2, "b": 2, "prod": 8}
    first, *later = engine.shares().rounds
    assert (first.offered, first.weights) == ({GPU: 12}, 3)
    assert first.deserved == {"a": {GPU: 2}, "b": {GPU: 2}, "prod": {GPU: 8}}
    assert not any(GPU in each.offered for each in later)
    assert later[-1].deserved == {queue.name: queue.deserved for queue in engine.shares().queues if queue.deserved}


def test_the_others_keep_what_a_guaranteed_queue_does_not_ask_for_until_it_does():
    engine = contest("proportion", a=12, b=12, prod=1)
    assert held(engine) == {"a": 4, "b": 4, "prod": 1}
    engine.apply(make_pods(5, "more").requests(gpu=1).in_queue("prod").obj())
    assert deserved_gpus(engine) == deserved_gpus(engine.fork()) == {"a": 3, "b": 3, "prod": 8}


def on_64_cpus(guarantee, *pods):
    engine = Engine(policy="proportion")
    queues = [make_queue("a").obj(), make_queue("b").obj(), make_queue("prod").guarantee(**guarantee).obj()]
    engine.apply(make_node("n").capacity(gpu=16, cpu=64).obj(), queues, *pods)
    return engine


def pods_of(name, count, **requests):
    return make_pods(count, name).requests(**requests).in_queue(name.partition("0")[0]).obj()


def deserved_cpus(engine):
    return {queue.name: queue.deserved["cpu"] for queue in engine.shares().queues if queue.deserved}


@pytest.mark.parametrize(
    ("guarantee", "cpus", "of_prod", "of_others"),
    [
        ({"gpu": 10}, 3, 10, 3),
        ({"gpu": 10}, 4, 10, 3),
        ({"cpu": 48}, 4, 12, 2),
        ({"gpu": 10}, 5, 6, 3),  # the others' three GPUs each leave 34 CPUs
        ({"gpu": 10, "cpu": 50}, 5, 10, 1),
    ],
)
def test_a_guarantee_brings_what_its_pods_request_beside_it(guarantee, cpus, of_prod, of_others):
    engine = on_64_cpus(guarantee, *(pods_of(name, 16, gpu=1, cpu=cpus) for name in ("a", "b", "prod")))
    engine.run()
    assert held(engine) == {"a": of_others, "b": of_others, "prod": of_prod}


@pytest.mark.parametrize("path", ["job-level", "engine"])
def test_a_replay_gives_a_guarantee_its_cpus_on_both_paths(path):
    rows = [{"submit": 0, "duration": 60, "gpus": 1, "cpu": 4, "queue": queue.name} for queue in QUEUES] * 12
    options = dict(policy="proportion", queues=QUEUES, full_engine=path == "engine", quiet=True)
    replay = replay_trace(rows, "1x12gpu,cpu=48", **options)
    assert replay.summary["path"] == path
    assert Counter(job["queue"] for job in replay.whole_jobs if job["placed"] == 0) == {"a": 2, "b": 2, "prod": 8}


def test_a_guarantee_of_gpus_brings_no_cpus_for_other_jobs_and_follows_each_change():
    others = [pods_of(name, 64, cpu=1) for name in ("a", "b", "prod")]
    engine = on_64_cpus({"gpu": 16}, *others, pods_of("prod0", 1, gpu=1, cpu=4))
    equal = pytest.approx(dict.fromkeys(("a", "b", "prod"), 64 / 3))
    assert deserved_cpus(engine) == equal

    more = pods_of("prod01", 9, gpu=1, cpu=4)
    engine.apply(more)
    assert deserved_cpus(engine) == deserved_cpus(engine.fork())
    assert deserved_cpus(engine) == pytest.approx({"a": 64 / 3, "b": 64 / 3, "prod": 40})
    engine.apply(make_queue("prod").guarantee(gpu=8).obj())
    assert deserved_cpus(engine) == pytest.approx({"a": 64 / 3, "b": 64 / 3, "prod": 32})
    engine.apply(evolve(pod, annotations={}) for pod in more[:3])  # they move to the default queue
    assert deserved_cpus(engine)["prod"] == 7 * 4
    engine.delete(more)
    assert deserved_cpus(engine) == equal


@pytest.mark.parametrize(
    "of_prod",
    [
        lambda: [*pods_of("prod", 16, gpu=1, cpu=1), *pods_of("prod0", 16, gpu=1, cpu=16)],
        lambda: make_pods(16, "prod").requests(gpu=1, cpu=4).in_queue("prod").gate("example.com/hold").obj(),
        lambda: pods_of("prod", 1, gpu=16, cpu=100),
    ],
    ids=["used up", "gated", "never fits"],
)
@pytest.mark.filterwarnings("ignore::gangsched.GangschedWarning")
def test_a_guarantee_of_gpus_keeps_no_idle_cpus_from_other_queues(of_prod):
    engine = on_64_cpus({"gpu": 16}, of_prod())
    engine.run()
    engine.apply(pods_of("a", 10, cpu=1))
    engine.run()
    assert held(engine)["a"] == 10


@pytest.mark.parametrize("policy", ["proportion", "drf", "kube"])
@pytest.mark.filterwarnings("ignore::gangsched.GangschedWarning")
def test_a_guarantee_may_name_a_resource_that_the_cluster_lacks(policy):
    engine = Engine(policy=policy)
    queues = [make_queue("a").obj(), make_queue("prod").guarantee(cpu=12, gpu=8).obj()]
    engine.apply(make_node("n").capacity(cpu=16).obj(), queues, pods_of("a", 16, cpu=1), pods_of("prod", 16, cpu=1))
    assert deserved_cpus(engine) == {"a": 4, "prod": 12}


def test_volcanos_sessions_keep_their_formula():
    assert deserved_gpus(contest("volcano", a=12, b=12, prod=12)) == {"a": 4, "b": 4, "prod": 8}


@pytest.mark.parametrize("path", ["job-level", "engine"])
def test_a_replay_starts_the_guarantee_on_both_paths(path):
    rows = [{"submit": 0, "duration": 60, "gpus": 1, "queue": queue.name} for queue in QUEUES for _ in range(12)]
    replay = replay_trace(rows, "1x12gpu", policy="proportion", queues=QUEUES, full_engine=path == "engine", quiet=True)
    assert replay.summary["path"] == path
    assert Counter(job["queue"] for job in replay.whole_jobs if job["placed"] == 0) == {"a": 2, "b": 2, "prod": 8}
