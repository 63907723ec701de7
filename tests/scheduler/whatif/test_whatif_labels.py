"""The labels of the nodes that ``--add-nodes`` adds, and of the copies that ``--fit`` makes."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod_group, make_pods
from tests import kueue_manifests as kueue
from tests.scheduler.whatif.test_whatif_fit import copies
from tests.scheduler.why.manifests import node, obj, pod
from tests.scheduler.why.situations import HOST, REQUIRED

ZONE = "topology.kubernetes.io/zone"


@pytest.mark.parametrize(
    ("label", "added", "starts"),
    [
        ("rack", "2x8gpu,rack=2", False),
        ("rack", "4x8gpu,rack=2", False),
        ("rack", ["2x8gpu,rack=2", "1x8gpu,rack=2"], False),
        ("rack", "3x8gpu,rack=3", True),
        ("rack", "2x8gpu,label:rack=rack-1", True),
        ("rack", "2xa", True),
        (ZONE, f"4x8gpu,rack=1,{ZONE}=2", False),
        (ZONE, f"4x8gpu,rack=1,{ZONE}=4", True),
    ],
)
def test_a_shape_adds_new_domains_of_its_size(label, added, starts):
    engine = Engine()
    engine.apply(make_node("a").label("rack", "rack-1").label(ZONE, "zone-1").capacity(gpu=8, pods=9).obj())
    engine.apply(
        make_pod_group("g").min_count(3).topology(label).obj(), make_pods(3).requests(gpu=8).in_group("g").obj()
    )
    assert bool(engine.whatif(add_nodes=added).document()["starts"]) == starts


@pytest.mark.parametrize("beside", [[], [obj("v1", "Service", "web", spec={"selector": {"app": "web"}})]])
def test_the_copies_of_a_lone_pod_avoid_each_other(tmp_path, beside):
    term = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": HOST}
    web = pod("web", 1, affinity={"podAntiAffinity": {REQUIRED: [term]}})
    web["metadata"]["labels"] = {"app": "web"}
    assert copies(tmp_path, [node(name) for name in "abc"], web, *beside)[0] == 3


def test_each_copy_of_a_pod_has_the_group_that_is_named_after_it(tmp_path):
    web = obj("v1", "Pod", "web", spec=kueue.template(2)["spec"])
    web["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "a", "kueue.x-k8s.io/pod-group-name": "web"}
    web["metadata"]["annotations"] = {"kueue.x-k8s.io/pod-group-total-count": "1"}
    assert copies(tmp_path, [kueue.node(), kueue.flavor(), *kueue.queue("a", 6)], web)[0] == 3


def test_markdown_has_a_paragraph_for_one_more_copy():
    engine = Engine()
    engine.apply(node("a"))
    assert engine.whatif(fit=pod("p", 4)).markdown().startswith("2 copies fit, of 1 pod each.\n\nOne more")
