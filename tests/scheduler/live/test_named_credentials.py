"""A value under a key that names a credential gets a placeholder, and selectors still match. All values are made up."""

import json

import pytest

from gangsched.redaction.file_filter import FileFilter
from tests.scheduler.why.manifests import loaded, node, obj, pod

SECRET = "madeup"


def filtered(*manifests, keep=()):
    one_file = FileFilter(keep)
    return [one_file.filtered(each) for each in manifests]


def test_a_short_number_stays_so_that_a_comparison_finds_the_same_node():
    term = {"matchExpressions": [{"key": "example.com/token", "operator": "Gt", "values": ["2"]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    nodes = [node(name, labels={"example.com/token": count}) for name, count in (("a", "1"), ("b", "4"))]
    engine = loaded(*filtered(pod("p", affinity=affinity), *nodes))
    engine.run()
    assert dict(engine.bindings) == {"default/p": "b"}


def test_a_resource_keeps_its_amount():
    machine = node("n")
    machine["status"]["allocatable"]["example.com/license-key"] = "2"
    assert filtered(machine) == [machine]


def test_an_annotation_stays_if_the_user_asks_for_it():
    annotated = pod("p", meta={"annotations": {"column.gangsched.dev/token": SECRET}})
    (kept,) = filtered(annotated, keep=["column.*"])
    assert kept["metadata"]["annotations"] == {"column.gangsched.dev/token": SECRET}


def test_a_label_that_the_user_asks_for_stays_with_what_selects_it():
    term = {"matchExpressions": [{"key": "secret-store", "operator": "In", "values": ["vault"]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    manifests = [node("n", labels={"secret-store": "vault", "zone": "a"}), pod("p", affinity=affinity)]
    one_file = FileFilter(["secret-store", "zone"])
    assert list(map(one_file.filtered, manifests)) == manifests
    assert (list(one_file.warnings()), one_file.dropped) == ([], set())
    assert "vault" not in json.dumps(filtered(*manifests))


def test_selectors_and_tolerations_find_the_same_nodes():
    def machine(name):
        taint = {"key": "token", "value": f"{SECRET}-taint", "effect": "NoSchedule"}
        return node(name, labels={"db-password": f"{SECRET}-{name}"}, taints=[taint])

    tolerations = [{"key": "token", "value": f"{SECRET}-taint"}]
    term = {"matchExpressions": [{"key": "db-password", "operator": "In", "values": [f"{SECRET}-c"]}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    manifests = filtered(
        pod("selects", nodeSelector={"db-password": f"{SECRET}-b"}, tolerations=tolerations),
        pod("requires", affinity=affinity, tolerations=tolerations),
        pod("is-refused", tolerations=[{"key": "token", "value": f"{SECRET}-other"}]),
        *map(machine, "abc"),
    )
    assert SECRET not in json.dumps(manifests)
    engine = loaded(*manifests)
    engine.run()
    assert dict(engine.bindings) == {"default/selects": "b", "default/requires": "c"}


OF_DEVICE = 'device.attributes["gpu.example.com"]'
PASSCODES = {"a": 482913, "b": 771204}


@pytest.mark.parametrize(
    "expression",
    [
        f'{OF_DEVICE}.bmcPassword == "{SECRET}-b" && {OF_DEVICE}.model == "a100"',
        f"{OF_DEVICE}.model == 'a||b' || '{SECRET}-b' == {OF_DEVICE}['bmcPassword']",
        f'"bmcPassword" in {OF_DEVICE} && {OF_DEVICE}.bmcPassword in ["{SECRET}-b", "{SECRET}-c"]',
        f"{OF_DEVICE}.passcode == {PASSCODES['b']} && {OF_DEVICE}.cores > 4096",
    ],
)
def test_a_device_selector_finds_the_same_device(expression):
    def devices_of(name):
        attributes = {"bmcPassword": {"string": f"{SECRET}-{name}"}, "model": {"string": "a100"}}
        attributes |= {"passcode": {"int": PASSCODES[name]}, "cores": {"int": 6912}}
        pool = {"name": name, "generation": 1, "resourceSliceCount": 1}
        spec = {"driver": "gpu.example.com", "nodeName": name, "pool": pool}
        spec["devices"] = [{"name": "gpu-0", "attributes": attributes}]
        return obj("resource.k8s.io/v1", "ResourceSlice", name, spec=spec)

    request = {"name": "gpu", "exactly": {"deviceClassName": "gpu"}}
    manifests = filtered(
        obj("resource.k8s.io/v1", "DeviceClass", "gpu", spec={"selectors": [{"cel": {"expression": expression}}]}),
        obj("resource.k8s.io/v1", "ResourceClaim", "claim", spec={"devices": {"requests": [request]}}),
        pod("p", 0, resourceClaims=[{"name": "gpu", "resourceClaimName": "claim"}]),
        *map(node, "ab"),
        *map(devices_of, "ab"),
    )
    assert not any(str(secret) in json.dumps(manifests) for secret in (SECRET, *PASSCODES.values()))
    engine = loaded(*manifests)
    engine.run()
    assert dict(engine.bindings) == {"default/p": "b"}
