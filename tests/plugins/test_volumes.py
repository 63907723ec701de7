"""The four volume plugins and the simulated volume controllers, through the Engine."""

import pytest

from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim
from tests.claim_manifests import (
    HOST,
    STORAGE,
    ZONE,
    cluster,
    gang,
    manifest,
    outcome,
    pod,
    pv,
    pvc,
    storage_class,
    stored,
)

NO_VOLUME = "3 node(s) didn't find available persistent volumes to bind"
IMMEDIATE = "pod has unbound immediate PersistentVolumeClaims"
DISK, NOW = storage_class("disk"), storage_class("now", mode="Immediate")
TRACKED = manifest(STORAGE, "CSIDriver", "disk", spec={"storageCapacity": True})
BOUND = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
DEFAULT = {"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
IN_B = [{"matchLabelExpressions": [{"key": ZONE, "values": ["b"]}]}]
ONCE = (NOW, pvc("d", "now", mode="ReadWriteOncePod"))


def capacity(host, size):
    return manifest(
        STORAGE,
        "CSIStorageCapacity",
        host,
        storageClassName="disk",
        capacity=size,
        nodeTopology={"matchLabels": {HOST: host}},
    )


def limit(host, count):
    return manifest(STORAGE, "CSINode", host, spec={"drivers": [{"name": "disk", "allocatable": {"count": count}}]})


def labelled(key, value):
    return [pv("v", meta={"labels": {key: value}}), pvc("d", volumeName="v")]


CASES = {
    "missing": ([], 'persistentvolumeclaim "d" not found'),
    "terminating": ([pvc("d", meta={"deletionTimestamp": "2026-01-01T00:00:00Z"})], '"d" is being deleted'),
    "lost": ([pvc("d", volumeName="v") | {"status": {"phase": "Lost"}}], 'non-existent persistentvolume "v"'),
    "volume missing": ([pvc("d", volumeName="v", meta=BOUND)], 'persistentvolume "v" not found'),
    "bound": ([pvc("d", volumeName="v"), pv("v", "n3")], "n3"),
    "bound elsewhere": ([pv("v", "n9"), pvc("d", volumeName="v")], "3 node(s) didn't match PersistentVolume's"),
    "old zone label": (labelled("failure-domain.beta.kubernetes.io/zone", "x__b"), "n2"),
    "other zone": (labelled(ZONE, "x"), "3 node(s) had no available volume zone"),
    "too small": ([pv("v", "n1", 4), pvc("d")], NO_VOLUME),
    "access mode": ([pv("v"), pvc("d", mode="ReadWriteMany")], NO_VOLUME),
    "block": ([pv("v", volumeMode="Block"), pvc("d")], NO_VOLUME),
    "selector": ([pv("v"), pvc("d", selector={"matchLabels": {"a": "b"}})], NO_VOLUME),
    "reserved for it": ([pv("v", "n1"), pv("w", "n3", claimRef={"name": "d"}), pvc("d")], "n3"),
    "reserved for an older claim": ([pv("v", claimRef={"name": "d", "uid": "old"}), pvc("d")], NO_VOLUME),
    "emptier volume scores higher": ([pv("v", "n1", 5), pv("w", "n2", 50), pvc("d")], "n2"),
    "default class": ([pvc("d", None), storage_class("x", meta=DEFAULT, allowedTopologies=IN_B)], "n2"),
    "selected node": (
        [DISK, pvc("d", "disk", meta={"annotations": {"volume.kubernetes.io/selected-node": "n3"}})],
        "n3",
    ),
    "capacity": ([DISK, TRACKED, capacity("n1", 4), capacity("n3", 5), pvc("d", "disk")], "n3"),
    "no capacity": ([DISK, TRACKED, pvc("d", "disk")], "3 node(s) did not have enough free storage"),
    "immediate": ([NOW, pvc("d", "now")], "n1"),
    "immediate and pending in a dump": ([NOW, pvc("d", "now", meta={"resourceVersion": "1"})], IMMEDIATE),
    "unknown class": ([pvc("d", "x")], IMMEDIATE),
}


@pytest.mark.parametrize("manifests,expected", CASES.values(), ids=CASES)
def test_one_claim(manifests, expected):
    assert expected in outcome(cluster(*manifests, pod("p", pvcs="d")))


def test_two_claims_get_two_volumes_and_the_smaller_claim_chooses_first():
    engine = cluster(
        pv("u", "n1", 99), pv("v", "n2", 9), pv("w", "n2", 8), pvc("d", size=8), pvc("e"), pod("p", pvcs="de")
    )
    assert outcome(engine) == "n2"
    assert stored(engine, PersistentVolumeClaim, "default/e").volume_name == "w"


def test_hints_wake_the_pod_for_its_own_claim_and_for_a_new_volume():
    engine = cluster(pod("p", pvcs="d"))
    outcome(engine)
    engine.apply(pvc("other"))
    assert engine.run_ready() == []
    engine.apply(pvc("d"))
    assert NO_VOLUME in outcome(engine)
    engine.apply(pv("v", "n3"))
    assert outcome(engine) == "n3"


def test_the_attach_limit_counts_a_shared_volume_once():
    limits = limit("n1", 0), limit("n2", 1), limit("n3", 0)
    engine = cluster(
        DISK, *limits, pvc("d", "disk"), pvc("e", "disk"), pod("a", pvcs="d"), pod("b", pvcs="d"), pod("p", pvcs="e")
    )
    assert "3 node(s) exceed max volume count" in outcome(engine)
    assert engine.bindings == {"default/a": "n2", "default/b": "n2"}
    engine.apply(limit("n3", 1))
    assert outcome(engine) == "n3"


@pytest.mark.parametrize("group", ["", "g"])
def test_preemption_evicts_only_the_user_of_a_once_pod_claim(group):
    running = pod("user", pvcs="d", nodeName="n3"), pod("other", nodeName="n3")
    engine = cluster(*ONCE, *running, gang("g", 1, priority=9), pod("p", pvcs="d", priority=9, group=group))
    engine.run()
    assert (list(engine.host.evicted), list(engine.bindings)) == (["default/user"], ["default/p"])


def test_a_gang_evicts_only_the_writer_of_its_inline_disk():
    disk = [{"name": "v", "iscsi": {"iqn": "x"}}]
    member = {"priority": 9, "group": "g", "nodeSelector": {HOST: "n1"}}
    running = pod("writer", volumes=disk, nodeName="n1"), pod("other", nodeName="n1")
    engine = cluster(*running, gang("g", 2, priority=9), pod("p", volumes=disk, **member), pod("q", **member))
    engine.run()
    assert (list(engine.host.evicted), len(engine.bindings)) == (["default/writer"], 2)


def test_preemptors_of_one_spec_each_follow_their_own_volume():
    own = [{"name": "v", "ephemeral": {"volumeClaimTemplate": {"spec": pvc("")["spec"]}}}]
    full = [pod(name, cpu=4, nodeName=name) for name in ("n1", "n2", "n3")]
    volumes = pv("v", "n3", claimRef={"name": "p-v"}), pv("w", "n2", claimRef={"name": "q-v"})
    engine = cluster(*full, *volumes, *(pod(name, volumes=own, priority=9) for name in "pq"))
    engine.run()
    assert engine.bindings == {"default/p": "n3", "default/q": "n2"}
    engine.delete(pod("p"))
    assert stored(engine, PersistentVolumeClaim, "default/p-v") is None
    assert stored(engine, PersistentVolume, "v").phase == "Released"


@pytest.mark.parametrize("read_only,expected", [(True, "n1"), (False, "1 node(s) had no available disk")])
def test_an_inline_disk_has_one_writer(read_only, expected):
    disk = [{"name": "v", "iscsi": {"iqn": "x", "readOnly": read_only}}]
    assert expected in outcome(
        cluster(pod("a", volumes=disk, nodeName="n1"), pod("p", volumes=disk, nodeSelector={HOST: "n1"}))
    )


@pytest.mark.parametrize("scheduler", ["default-scheduler", "volcano"])
def test_a_stateful_set_uses_existing_claims_and_creates_the_others(scheduler):
    meta = {"labels": {"app": "db"}, "annotations": {"volcano.sh/task-spec": "db"}}
    template = {"metadata": meta, "spec": pod("", group="g", schedulerName=scheduler)["spec"]}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "db"}}, "template": template}
    spec["podManagementPolicy"] = "Parallel"  # OrderedReady would never create the gang's second pod
    database = manifest("apps/v1", "StatefulSet", "db", spec=spec | {"volumeClaimTemplates": [pvc("data")]})
    engine = cluster(pv("v", "n3"), pv("w", "n2"), pvc("data-db-0", volumeName="v"), gang("g", 2), database)
    assert (outcome(engine, "db-0"), outcome(engine, "db-1")) == ("n3", "n2")


def test_a_provisioned_volume_stays_in_its_zone_when_its_claim_is_applied_again():
    engine = cluster(DISK, pvc("d", "disk"), pod("a", pvcs="d", cpu=4, nodeSelector={HOST: "n2"}))
    engine.run()
    engine.apply(pvc("d", "disk"), pod("p", pvcs="d"))
    assert outcome(engine) == "n3"
