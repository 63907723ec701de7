"""What ``why`` says of preemption and topology if pods claim devices, which only a Filter counts."""

import pytest

from tests.scheduler.why.manifests import loaded, node, obj, pod
from tests.scheduler.why.readings import composite, gang

DRA = "resource.k8s.io/v1"
CLAIM = {"resourceClaims": [{"name": "card", "resourceClaimTemplateName": "card"}]}
REQUEST = {"name": "card", "exactly": {"deviceClassName": "card"}}
CARDS = [
    obj(DRA, "DeviceClass", "card", spec={}),
    obj(DRA, "ResourceClaimTemplate", "card", spec={"spec": {"devices": {"requests": [REQUEST]}}}),
]


def node_with_card(name, rack="r"):
    pool = {"name": name, "generation": 1, "resourceSliceCount": 1}
    spec = {"driver": "card.example.com", "nodeName": name, "pool": pool, "devices": [{"name": "card"}]}
    return [node(name, labels={"rack": rack, "zone": "z"}), obj(DRA, "ResourceSlice", name, spec=spec)]


def scheduled(*manifests):
    engine = loaded(*CARDS, *manifests)
    engine.run()
    return engine


@pytest.mark.quick(only=["<lambda>0-0"])
@pytest.mark.parametrize("gpus", [0, 8])
@pytest.mark.parametrize("urgent", [lambda gpus: pod("g", gpus, **CLAIM), lambda gpus: gang(gpus, **CLAIM)])
def test_preemption_frees_no_device_although_the_job_fits_without_its_holder(urgent, gpus):
    engine = scheduled(*node_with_card("n"), pod("old", gpus, priority=-1, **CLAIM))
    engine.apply(urgent(gpus))
    assert engine.why()[0].preemption == (
        "Preemption does not help: the scheduler finds no room by evicting the 1 pod of lower priority, and counts "
        "claimed devices as still in use."
    )
    engine.finish("old")
    engine.run()
    assert len(engine.bindings) == 1


def test_devices_are_not_blamed_if_no_lower_pod_has_a_claim():
    engine = scheduled(*node_with_card("n"), pod("old", 0, **CLAIM), pod("low", 0, priority=-1))
    engine.apply(pod("new", 0, **CLAIM))
    assert engine.why()[0].preemption.endswith("it would not fit even without the 1 pod of lower priority.")


@pytest.mark.parametrize(
    ("job", "name"),
    [
        (gang(0, 0, label="rack", **CLAIM), "g"),
        ([composite("top", 1, label="rack"), *gang(0, 0, parent="top", **CLAIM)], "top"),
        ([composite("top", 1, label="zone"), *gang(0, 0, parent="top", label="rack", **CLAIM)], "g"),
    ],
)
def test_the_innermost_topology_constraint_is_named_beside_a_filters_refusal(job, name):
    (answer,) = scheduled(*node_with_card("n"), *node_with_card("m", rack="other"), *job).why()
    detail = f"Group {name} must keep to one rack domain, so the scheduler tries each domain's nodes alone."
    assert answer.cause == "constraint"
    assert detail in answer.details
    assert len(scheduled(*node_with_card("n"), *node_with_card("m"), *job).bindings) == 2
