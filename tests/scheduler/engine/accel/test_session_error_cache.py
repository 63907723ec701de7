"""Both searches keep a role's tasks off a node that refused an earlier one, as Volcano's predicate error cache does."""

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched.engine.accel.sessions.fast_search import FastSearch
from gangsched_framework.testing import make_node, make_pod, make_pod_group

HOST = "kubernetes.io/hostname"


def nodes_of_workers(repelled_index, topology_key=HOST, roles=("w", "w"), **options):
    """Two workers differ only in their index label. A pod on the emptier node repels one index."""
    engine = Engine(policy="volcano", **options)
    for name, cpu in {"large": 64, "small": 2, "tiny": "100m"}.items():
        zone = "a" if name == "large" else "b"
        engine.apply(make_node(name).capacity(cpu=cpu, pods=110).label(HOST, name).label("zone", zone).obj())
    engine.apply(make_pod("picky").anti_affinity(topology_key, {"index": repelled_index}).node("large").obj())
    engine.apply(make_pod_group("job").min_count(2).obj())
    shape = make_pod("w").scheduler("volcano").in_group("job").requests(cpu=2)
    by_role = {role: shape.annotation("volcano.sh/task-spec", role).obj() for role in roles}
    engine.apply(
        evolve(by_role[role], name=f"job-w-{index}", uid=index, labels={"index": index})
        for index, role in zip("01", roles, strict=True)
    )
    engine.run_until("5s")
    return [engine.bindings.get(f"default/job-w-{index}") for index in "01"]


@pytest.mark.parametrize("topology_key", [HOST, "zone"])
@pytest.mark.parametrize("accelerators", [True, False])
def test_a_refusal_for_one_tasks_label_holds_for_its_role(accelerators, topology_key):
    assert nodes_of_workers("0", topology_key, accelerators=accelerators) == [None, None]


def test_a_refusal_does_not_hold_for_another_role():
    assert nodes_of_workers("0", roles=("first", "second")) == ["small", "large"]


def test_labels_that_no_term_tells_apart_need_no_cache(monkeypatch):
    monkeypatch.delattr(FastSearch, "_remember_refusals")
    assert None not in nodes_of_workers("7")
