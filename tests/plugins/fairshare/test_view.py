"""The report of the queues' shares."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pods, make_queue


@pytest.mark.parametrize(("pod_slots", "is_overused"), [(10, False), (8, True)])
def test_under_hdrf_a_queue_is_overused_by_what_the_hierarchy_gives_it(pod_slots, is_overused):
    engine = Engine(policy="hdrf")
    engine.apply(make_node("n").capacity(cpu=8, pods=pod_slots).obj())
    for name, weight in (("a", 3), ("b", 1)):
        engine.apply(make_queue(name).hierarchy(name, [weight]).obj())
        engine.apply(make_pods(20, name).requests(cpu=1).in_queue(name).obj())
    engine.run()
    found = [(each.allocated["pods"], each.deserved["pods"], each.overused) for each in engine.shares().queues[:2]]
    assert found == [(6, pod_slots * 3 / 4, is_overused), (2, pod_slots / 4, is_overused)]
