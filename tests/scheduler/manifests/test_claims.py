"""Reading volumes and devices: errors, warnings, and the order of a file."""

import json
import re

import pytest

from gangsched import Engine
from gangsched.manifests import Decoder
from gangsched_framework.errors import InputError
from tests.claim_manifests import BASE, claim, gpus, manifest, outcome, pod, pv, pvc, storage_class, want

BY_CLASS = "deviceclass.resource.kubernetes.io/gpu"


def read(tmp_path, *items):
    (tmp_path / "in.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    engine = Engine()
    engine.apply(tmp_path / "in.json")
    return engine


@pytest.mark.parametrize(
    "wrong,path",
    [
        (pvc("d", mode="RWO"), "spec.accessModes[0]"),
        (pvc("d", size="5GB"), "spec.resources.requests.storage"),
        (pv("v", nodeAffinity={"required": {"nodeSelectorTerms": []}}), "spec.nodeAffinity.required.nodeSelectorTerms"),
        (storage_class("s", mode="Wait"), "volumeBindingMode"),
        (gpus("n1", 0, allNodes=True), "spec"),
        (gpus("n1", {"attributes": {"numa": 1}}), "spec.devices[0].attributes.numa"),
        (claim("c", want(-1)), "spec.devices.requests[0].exactly.count"),
        (claim("c", constraints=[{"matchAttribute": "numa"}]), "spec.devices.constraints[0].matchAttribute"),
    ],
)
def test_errors_name_the_field(wrong, path):
    with pytest.raises(InputError, match=re.escape(path) + "(: |` is missing)"):
        Decoder().decode(wrong)


@pytest.mark.parametrize(
    "items,pattern",
    [
        ([pod("p", pvcs="d")], '"d" not found; the input holds no PersistentVolumeClaim.*kubectl get pvc,pv'),
        ([pod("p", pvcs="d"), pvc("e")], 'persistentvolumeclaim "d" not found$'),
        ([pod("p", pvcs="d"), pvc("d", volumeName="v")], 'persistentvolume "v" not found; the input holds no'),
        ([pod("p", template="t")], 'resourceclaimtemplate "t" not found.*kubectl get resourceclaims'),
        ([pod("p", claims="c"), claim("c")], "holds no ResourceSlice"),
        ([pod("p", claims="c", nodeName="n1"), claim("c")], "holds no device"),
        ([gpus("n1", {"allowMultipleAllocations": True})], "allowMultipleAllocations: the field is not modelled"),
        ([gpus("n1", {"nodeAllocatableResources": {"cpu": {}}})], "nodeAllocatableResources: the field is not modell"),
        ([gpus("n1", 0), gpus("n1", name="more")], 'resourceSliceCount: the value is 1, but the input has 2 for "n1"'),
        (
            [pod("p", containers=[{"name": "c", "image": "i", "resources": {"limits": {BY_CLASS: 1}}}])],
            f"{BY_CLASS}: this form of device request is not modelled",
        ),
        ([manifest("resource.k8s.io/v2", "DeviceTaintRule", "r")], "DeviceTaintRule of .* is not read"),
        ([claim("c") | {"apiVersion": "resource.k8s.io/v1beta1"}], "v1beta1 is not read"),
    ],
)
def test_warnings(tmp_path, items, pattern):
    (warning,) = read(tmp_path, *BASE, *items).decoder.warnings
    assert re.search(pattern, warning)


def test_the_fields_of_kubernetes_1_37_are_known(tmp_path):
    devices = gpus("n1", 0, skipNodeOperations=["*"], partitionTypeAttribute="example.com/profile")
    csi_node = manifest("storage.k8s.io/v1", "CSINode", "n1", spec={"drivers": []}) | {"status": {}}
    engine = read(tmp_path, *BASE, devices, csi_node, claim("c"), pod("p", claims="c"))
    assert (outcome(engine), engine.decoder.warnings) == ("n1", [])


def test_a_taint_rule_may_select_all_devices(tmp_path):
    spec = {"deviceSelector": {"all": True}, "taint": {"key": "repair", "effect": "NoSchedule"}}
    rule = manifest("resource.k8s.io/v1", "DeviceTaintRule", "r") | {"spec": spec}
    engine = read(tmp_path, *BASE, gpus("n1", 0), rule, claim("c"), pod("p", claims="c"))
    engine.run()
    assert (engine.bindings, engine.decoder.warnings) == ({}, [])


def test_a_taint_rule_that_denies_all_devices_does_not_taint_them_all(tmp_path):
    spec = {"deviceSelector": {"all": False}, "taint": {"key": "repair", "effect": "NoSchedule"}}
    with pytest.raises(InputError, match=r"spec\.deviceSelector\.all: found false"):
        read(tmp_path, manifest("resource.k8s.io/v1", "DeviceTaintRule", "r") | {"spec": spec})


def test_the_order_of_a_file_does_not_matter(tmp_path):
    engine = read(tmp_path, pod("p", pvcs="d"), pvc("d"), pv("v", "n1"), pv("w", "n3"), pvc("e", volumeName="v"), *BASE)
    assert (outcome(engine), engine.decoder.warnings) == ("n3", [])
