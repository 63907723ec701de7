"""Under ``retry: on-release``, pods without a group keep their order while the cluster has no node."""

import pytest

from gangsched import Engine, make_node, make_pod, make_pod_group

SECOND = 10**9


@pytest.mark.parametrize("accelerators", [True, False])
@pytest.mark.parametrize("policy", ["fifo", "strict-fifo", "easy", "conservative", "drf"])
def test_the_earliest_pod_starts_when_the_first_node_comes(policy, accelerators):
    engine = Engine(policy=policy, accelerators=accelerators)
    for number in range(4):
        engine.apply(make_pod(f"p{number}").requests(gpu=8).obj())
        engine.run_until(engine.now + 3 * SECOND)
    engine.apply(make_pod_group("g").min_count(1).obj(), make_pod("member").requests(gpu=8).in_group("g").obj())
    engine.run_until(595 * SECOND)
    engine.apply(make_node("n").capacity(gpu=8, pods=110).obj())
    engine.run_ready()
    assert list(engine.bindings) == ["default/p0"]
