"""A placement's cached result serves an equal gang only if Reserve treats both gangs alike."""

import pytest

from gangsched import Engine, make_node, make_pod, make_pod_group
from gangsched_framework.api import unschedulable


class Licences:
    def reserve(self, state, pod, node_name):
        return unschedulable("it has no licence there") if (pod.group_name, node_name) == ("a", "n0") else None

    def unreserve(self, state, pod, node_name): ...


@pytest.mark.parametrize("accelerators", [True, False])
def test_a_gang_does_not_inherit_the_rejection_of_an_equal_gang(accelerators):
    engine = Engine(plugins=[Licences], accelerators=accelerators)
    engine.apply(make_node(f"n{at}").label("rack", f"r{at}").capacity(gpu=8, pods=110).obj() for at in range(2))
    for name in "ab":
        engine.apply(make_pod_group(name).min_count(2).topology("rack").obj())
        engine.apply(make_pod(f"{name}-{at}").requests(gpu=3 + at).in_group(name).obj() for at in range(2))
    engine.run_ready()
    assert engine.bindings == {"default/a-0": "n1", "default/a-1": "n1", "default/b-0": "n0", "default/b-1": "n0"}
