"""Engines share equal job shapes, which must not let one engine's jobs change another's victims."""

from gangsched import Engine
from gangsched_framework import backfill
from gangsched_framework.durations import SECOND
from gangsched_framework.minimums import Way
from gangsched_framework.testing import make_node, make_pod, make_pod_group, make_pods, make_queue


def gang(gpus):
    group = make_pod_group("new").min_count(2).in_queue("b").obj()
    return group, make_pods(2, "new").requests(gpu=gpus).in_group(group).obj()


def test_a_larger_job_of_another_engine_does_not_make_large_victims_look_cheap():
    for cache in (backfill._shape, backfill._shared, backfill.rounded_down):
        cache.cache_clear()
    other = Engine(policy="fifo")
    other.apply(make_node("n").capacity(gpu=8, pods=9).obj(), make_queue("b").obj(), gang(7))
    other.run()  # its queue rounds 7 GPUs down to 4

    engine = Engine(policy="drf", plugins=["Reclaim"])
    engine.advance(1000)
    engine.apply(make_node(f"n{at:03}").capacity(gpu=8, pods=9).obj() for at in range(121))
    engine.apply(make_queue("a").obj(), make_queue("b").obj())
    engine.apply(make_pod_group(f"large{at}").min_count(2).in_queue("a").obj() for at in range(60))
    pods = [make_pod(f"p{at}").requests(gpu=8).node(f"n{at:03}") for at in range(121)]
    engine.apply(pod.in_group(f"large{at // 2}").started(990 * SECOND).obj() for at, pod in enumerate(pods[:-1]))
    engine.apply(make_pod_group("small").min_count(1).in_queue("a").obj())
    engine.apply(pods[-1].in_group("small").started(990 * SECOND - SECOND // 2).obj())
    engine.apply(gang(4))
    engine.run_until("1003s")
    assert list(engine.evicted) == ["default/p120"]


def test_equal_ways_have_their_needs_in_one_order():
    def way(*devices):
        return Way.of(make_pod(f"p{n}").requests(**dict.fromkeys(devices, n)).obj() for n in (1, 2))

    one, other = way("a.io/nic", "b.io/gpu"), way("b.io/gpu", "a.io/nic")
    assert one == other
    assert backfill.shape_of_way(one) == backfill.shape_of_way(other)
