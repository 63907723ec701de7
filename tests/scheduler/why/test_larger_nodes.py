"""A remedy that adds larger nodes says what must be larger."""

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod


def test_a_node_that_lacks_only_pod_slots():
    engine = Engine()
    engine.apply(make_node("n0").capacity(cpu=8, pods=0).obj(), make_pod("p").requests(cpu=1).obj())
    assert "add 1 node like n0 but with 1 pod slot" in [remedy.text for remedy in engine.why("pod/p").remedies]
