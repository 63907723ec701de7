"""The volume plugins check few nodes. tests/properties/test_claim_answers.py compares their answers with the oracle."""

from gangsched import Engine
from gangsched_plugins.volumes import NodeVolumeLimits, VolumeBinding
from tests.claim_manifests import STORAGE, ZONE, manifest, node, outcome, pod, pv, pvc, storage_class

HOSTS = [f"m{at:02}" for at in range(30)]


def cluster(*manifests):
    """The nodes lie in the zones a, b and c in turn."""
    engine = Engine()
    engine.apply(*(node(host, "abc"[at % 3]) for at, host in enumerate(HOSTS)), *manifests)
    return engine


def checked_nodes(monkeypatch, plugin):
    names, check = [], plugin._check
    monkeypatch.setattr(plugin, "_check", lambda self, data, info: names.append(info.name) or check(self, data, info))
    return names


def limit(host, count):
    driver = {"name": "disk", "nodeID": host, "allocatable": {"count": count}}
    return manifest(STORAGE, "CSINode", host, spec={"drivers": [driver]})


def test_one_node_of_each_zone_answers_for_a_class_with_allowed_zones(monkeypatch):
    only_b = [{"matchLabelExpressions": [{"key": ZONE, "values": ["b"]}]}]
    engine = cluster(storage_class("disk", allowedTopologies=only_b), pvc("data", "disk"), pod("p", pvcs=["data"]))
    checked = checked_nodes(monkeypatch, VolumeBinding)

    assert outcome(engine) == "m01"
    assert len(checked) == 3


def test_the_next_equal_claim_checks_only_the_node_that_lost_a_local_volume(monkeypatch):
    local = storage_class("local", "kubernetes.io/no-provisioner")
    engine = cluster(local, *(pv(host, host) for host in HOSTS), pvc("first"), pod("p", pvcs=["first"]))
    assert outcome(engine) == "m00"
    checked = checked_nodes(monkeypatch, VolumeBinding)

    engine.apply(pvc("second"), pod("q", pvcs=["second"]))

    assert outcome(engine, "q") == "m01"
    assert checked == ["m00"]


def test_one_node_answers_for_all_that_are_below_their_limits(monkeypatch):
    limits = [limit(host, 0 if host == "m00" else 1) for host in HOSTS]
    engine = cluster(storage_class("disk"), *limits, pvc("data", "disk"), pod("p", pvcs=["data"]))
    checked = checked_nodes(monkeypatch, NodeVolumeLimits)

    assert outcome(engine) == "m01"
    assert len(checked) == 2
    assert "m00" in checked
