"""The objects that a remedy adds, as manifests, and the pods that come with a new node."""

import pytest

from gangsched.why.documents import quantity
from gangsched.why.model import Change
from gangsched.why.state.cluster import Cluster
from gangsched.why.state.daemons import daemons_for
from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim
from tests import claim_manifests as claims
from tests.scheduler.why.manifests import GPU, loaded, node, obj, owned_by, pod, template
from tests.scheduler.why.readings import offering
from tests.scheduler.why.situations import HOST, REQUIRED


@pytest.mark.parametrize(
    ("resource", "stored", "text"),
    [
        ("cpu", 1500, "1500m"),
        ("cpu", 2000, "2"),
        ("memory", 0, "0"),
        ("memory", 1025, "1025"),
        ("memory", 1536 * 2**20, "1536Mi"),
        (GPU, 1024, "1024"),
    ],
)
def test_a_quantity_is_exact(resource, stored, text):
    assert quantity(resource, stored) == text


@pytest.mark.parametrize("spec", [{}, {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}])
def test_a_new_node_is_written_with_its_taints_and_the_resources_that_it_has(spec):
    written = offering(node("n", **spec), {"cpu": "31500m", "memory": "64Gi", "pods": "20", GPU: "8"})
    assert Change(add=(loaded(written).core.node("n"),)).document()["add"] == [written]


@pytest.mark.parametrize("meta", [{}, {"labels": {"disk": "fast"}}])
def test_a_new_volume_is_written_with_its_labels_its_claim_and_its_node(meta):
    written = claims.pv("v", "n", "10Gi", meta, claimRef={"namespace": "lab", "name": "c"}, volumeMode="Filesystem")
    written["spec"]["local"] = {"path": "/mnt/disks/v"}
    assert Change(add=(claims.stored(loaded(written), PersistentVolume, "v"),)).document()["add"] == [written]


def test_a_new_claim_without_a_class_asks_for_none():
    claim = claims.stored(loaded(claims.pvc("c", None)), PersistentVolumeClaim, "default/c")
    assert Change(add=(claim,)).document()["add"] == [claims.pvc("c", "", "1Gi", meta={"namespace": "default"})]


def daemon(name, on, of=None, **spec):
    terms = [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [on]}]}]
    pinned = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}
    return pod(name, 0, meta=owned_by("apps/v1", "DaemonSet", of or name), nodeName=on, affinity=pinned, **spec)


def static(name):
    return pod(name, 0, meta=owned_by("v1", "Node", "a"), nodeName="a")


@pytest.mark.parametrize(
    ("like", "expected"),
    [("", ["logs-a", "only-b"]), ("a", ["etcd", "logs-a", "pinned", "proxy"]), ("b", ["logs-b", "only-b"])],
)
def test_a_new_node_gets_the_daemons_of_its_model_or_those_that_its_labels_allow(like, expected):
    pods = daemon("logs-a", "a", "logs"), daemon("logs-b", "b", "logs"), daemon("only-b", "b")
    others = daemon("pinned", "a", nodeSelector={HOST: "a"}), static("etcd"), static("proxy")
    engine = loaded(node("a"), node("b"), node("new"), *pods, *others)
    assert sorted(each.name for each in daemons_for(Cluster(engine), engine.core.node("new"), like)) == expected


@pytest.mark.parametrize(("selector", "count"), [({}, 1), ({HOST: "a"}, 0)])
def test_a_daemon_set_of_the_input_is_judged_by_its_template(selector, count):
    each = template(0, meta={"labels": {"app": "d"}}, restartPolicy="Always", nodeSelector=selector)
    engine = loaded(
        node("a"), obj("apps/v1", "DaemonSet", "d", spec={"selector": {"matchLabels": {"app": "d"}}, "template": each})
    )
    engine.run()
    assert len(daemons_for(Cluster(engine), loaded(node("new")).core.node("new"))) == count
