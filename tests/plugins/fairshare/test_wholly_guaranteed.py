"""In Capacity's hierarchy, a queue gets no device that is wholly guaranteed to its siblings."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pods, make_queue


@pytest.mark.parametrize(("guarantee", "left"), [(4, 2), (7, 1), (8, 0)])
def test_a_larger_guarantee_never_leaves_a_sibling_more(guarantee, left):
    engine = Engine(policy="drf", plugins=["Capacity"], plugin_args={"Capacity.hierarchical": True})
    engine.apply(make_node("n").capacity(gpu=16, pods=110).obj(), make_queue("unit").capability(gpu=8).obj())
    engine.apply(make_queue("owner").parent("unit").guarantee(gpu=guarantee).obj())
    engine.apply(make_queue("guest").parent("unit").capability(gpu=2).obj())
    for queue, expected in (("guest", left), ("owner", 8 - left)):
        engine.apply(make_pods(10, queue).in_queue(queue).requests(gpu=1).obj())
        engine.run()
        assert sum(queue in pod for pod in engine.bindings) == expected
