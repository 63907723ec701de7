"""Reclaim makes no room for a resource that NodeResourcesFit ignores."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod_group, make_pods, make_queue

LICENCE = "example.com/licence"


@pytest.mark.parametrize("rack", ["", "rack"])
@pytest.mark.parametrize(
    ("argument", "name"), [("ignoredResources", LICENCE), ("ignoredResourceGroups", "example.com")]
)
def test_it_evicts_only_for_the_other_resources(argument, name, rack):
    engine = Engine(policy="drf", plugins=["Reclaim"], plugin_args={f"NodeResourcesFit.{argument}": [name]})
    engine.apply(make_node(f"n{at}").capacity(gpu=2, pods=9).label("rack", f"r{at // 3}").obj() for at in range(6))
    engine.apply(make_queue("a").obj(), make_queue("b").obj(), make_pod_group("old").min_count(1).in_queue("a").obj())
    engine.apply(make_pods(12, "old").in_group("old").requests(gpu=1).obj())
    engine.run()

    new = make_pod_group("new").min_count(2).in_queue("b")
    engine.apply((new.topology(rack) if rack else new).obj())
    engine.apply(make_pods(2, "new").in_group("new").requests(gpu=1, **{LICENCE: 1}).obj())
    engine.run()

    assert (len(engine.evicted), len(engine.bindings)) == (2, 12)
