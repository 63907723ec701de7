"""Which new nodes of a dump count as having devices that they do not list yet."""

import pytest

from tests.scheduler.why.autoscaler_records import NOW, at
from tests.scheduler.why.manifests import GPU, dumped, loaded, node, obj, pod

FPGA, TYPE = "example.com/fpga", "node.kubernetes.io/instance-type"
LABELLED = {"accelerator": "h100"}


def joined(labels=LABELLED, taints=(), name="new", minute=28, **allocatable):
    spec = {"taints": [{"key": key, "effect": "NoSchedule"} for key in taints]}
    made = obj("v1", "Node", name, {"labels": labels, "creationTimestamp": at(minute)}, spec=spec)
    return dumped(made, allocatable={"cpu": 4, "pods": 20, **allocatable})


def asking(selector=None, **limits):
    manifest = pod("p", tolerations=[{"key": GPU, "operator": "Exists"}], nodeSelector=selector or {})
    manifest["spec"]["containers"][0]["resources"] = {"limits": limits}
    return dumped(manifest)


EIGHT = asking(**{GPU: 8})
CASES = {
    "listed as zero": ([joined({}, **{GPU: 0}), EIGHT], True),
    "label of something else": ([joined({"zone": "a"}), EIGHT], False),
    "labels of two vendors": ([joined({"nvidia.com/gpu.present": "true", "gpu.intel.com/cards": "1"}), EIGHT], True),
    "taint of the device": ([joined({}, [GPU]), EIGHT], True),
    "taint of a start, but no sign of a device": ([joined({}, ["not-ready"]), EIGHT], False),
    "taint of a start": ([joined(taints=["not-ready"]), EIGHT], True),
    "taint of a start and of a team": ([joined(taints=["not-ready", "team"]), EIGHT], False),
    "selector that excludes it": ([joined(), asking({"pool": "other"}, **{GPU: 8})], False),
    "label of the vendor": ([joined({"nvidia.com/gpu.present": "true"}), EIGHT], True),
    "exactly its CPUs": ([joined(), asking(cpu=4, **{GPU: 8})], True),
    "no memory": ([joined(memory=0), asking(memory="1Gi", **{GPU: 8})], False),
    "another device that it lacks": ([joined(), asking(**{GPU: 8, FPGA: 1})], False),
    "small node of another type": (
        [joined({**LABELLED, TYPE: "large"}), joined({TYPE: "small"}, name="old", minute=1, **{GPU: 1}), EIGHT],
        True,
    ),
    "a label of GPUs, and another device": ([joined(), asking(**{FPGA: 8})], False),
    "a count of GPUs, and another device": ([joined({"gpu-count": "1"}, **{FPGA: 0}), asking(**{FPGA: 8})], True),
}


@pytest.mark.parametrize(("objects", "is_awaited"), CASES.values(), ids=CASES)
def test_a_new_node_is_awaited_only_if_it_seems_to_have_the_device_and_suits_the_pod(objects, is_awaited):
    (answer,) = loaded(node("system", 0), NOW, *objects).why()
    assert (answer.cause == "provisioning") == is_awaited


def test_the_answer_gives_the_age_of_the_newest_node():
    (answer,) = loaded(NOW, joined(name="a", minute=20), joined(name="b"), EIGHT).why()
    assert answer.summary == (
        f"pod p needs 8 GPUs; node a, b joined 2m ago, and lists no {GPU} yet. If that lasts, check its device plugin."
    )
