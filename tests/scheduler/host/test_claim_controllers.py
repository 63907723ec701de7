"""The simulated controllers that bind, provision, release and delete volumes and claims."""

import pytest
from attrs import evolve

from gangsched.engine.model.decisions import DeallocateClaim
from gangsched_framework.claims.devices import ResourceClaim
from gangsched_framework.claims.volumes import PersistentVolume, PersistentVolumeClaim
from tests.claim_manifests import (
    HOST,
    STORAGE,
    ZONE,
    claim,
    claim_template,
    cluster,
    devices_of,
    gpus,
    manifest,
    outcome,
    pod,
    pv,
    pvc,
    storage_class,
    stored,
)
from tests.scheduler.why.manifests import dumped, owned_by


def volumes(engine):
    return {each.name: (each.phase, each.claim) for each in engine.core.world.store.lister(PersistentVolume).all()}


def volume_claim(engine, name="c"):
    return stored(engine, PersistentVolumeClaim, f"default/{name}")


def reach(engine):
    """The labels that the nodes of claim c's volume must have."""
    terms = stored(engine, PersistentVolume, volume_claim(engine).volume_name).node_affinity or ()
    return {line.key: line.values for term in terms for line in term.match_expressions}


def reserved_for(name):
    return {"claimRef": {"namespace": "default", "name": name}}


@pytest.mark.parametrize(
    ("fields", "is_bound"),
    [
        ({"size": 5}, True),
        ({"size": 4}, False),
        (reserved_for("c"), True),
        (reserved_for("other"), False),
    ],
)
def test_a_claim_gets_the_volume_that_it_names_if_that_is_large_enough_and_not_anothers(fields, is_bound):
    engine = cluster(pv("v", **fields), pvc("c", size=5, volumeName="v"))
    assert volume_claim(engine).bound == is_bound


def test_an_immediate_claim_without_a_provisioner_waits_for_a_volume():
    engine = cluster(storage_class("manual", "kubernetes.io/no-provisioner", "Immediate"), pvc("c", "manual"))
    assert (volume_claim(engine).bound, volumes(engine)) == (False, {})
    engine.apply(pv("v", storageClassName="manual"))
    assert (volume_claim(engine).volume_name, volumes(engine)) == ("v", {"v": ("Bound", "default/c")})


def test_a_claim_is_provisioned_when_its_class_arrives_unless_it_is_pending_in_a_dump():
    engine = cluster(pvc("c", "fast"), dumped(pvc("old", "fast"), phase="Pending"))
    engine.apply(storage_class("fast", mode="Immediate"))
    assert (volume_claim(engine).bound, volume_claim(engine, "old").bound) == (True, False)


def test_a_claim_without_a_class_gets_the_newest_default_and_of_equals_the_first_by_name():
    def default(name, day):
        meta = {"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        meta["creationTimestamp"] = f"2026-01-0{day}T00:00:00Z"
        return manifest(STORAGE, "StorageClass", name, meta, provisioner="disk")

    engine = cluster(default("a", 1), default("c", 2), default("b", 2))
    engine.apply(pvc("c", None), pvc("own", "local"))
    assert [volume_claim(engine, name).request.storage_class for name in ("c", "own")] == ["b", "local"]


ON_HOSTS = {"allowedTopologies": [{"matchLabelExpressions": [{"key": HOST, "values": ["n2", "n3"]}]}]}


@pytest.mark.parametrize(
    ("driver_keys", "fields", "mode", "wanted"),
    [
        (None, {}, "ReadWriteOnce", {ZONE: ("b",)}),
        (None, {}, "ReadWriteMany", {}),
        (None, ON_HOSTS, "ReadWriteOnce", {HOST: ("n2",)}),
        ([ZONE, "example.com/absent"], ON_HOSTS, "ReadWriteMany", {ZONE: ("b",)}),
        (None, ON_HOSTS | {"mode": "Immediate"}, "ReadWriteOnce", {HOST: ("n2", "n3")}),
    ],
)
def test_where_a_provisioned_volume_lies(driver_keys, fields, mode, wanted):
    drivers = [{"name": "disk", "nodeID": "n2", "topologyKeys": driver_keys}] if driver_keys else []
    csi = manifest(STORAGE, "CSINode", "n2", spec={"drivers": drivers})
    user = pod("p", pvcs=["c"], nodeSelector={HOST: "n2"})
    engine = cluster(csi, storage_class("fast", **fields), pvc("c", "fast", mode=mode), user)
    assert (outcome(engine), reach(engine)) == ("n2", wanted)


@pytest.mark.parametrize("replaced", [False, True])
@pytest.mark.parametrize(("policy", "left"), [("Delete", {}), ("Retain", {"v": ("Released", "default/c")})])
def test_the_volume_of_a_deleted_claim_follows_its_reclaim_policy(policy, left, replaced):
    engine = cluster(pv("v", persistentVolumeReclaimPolicy=policy), pvc("c", volumeName="v"))
    old = volume_claim(engine)
    engine.apply(evolve(old, uid="new", volume_name="", bound=False)) if replaced else engine.delete("pvc/c")
    assert volumes(engine) == left


def test_deleting_a_claim_leaves_the_volume_that_it_only_names():
    volume = pv("v", persistentVolumeReclaimPolicy="Delete")
    engine = cluster(volume, pvc("first", volumeName="v"), pvc("c", volumeName="v"))
    engine.delete("pvc/c")
    assert volumes(engine) == {"v": ("Bound", "default/first")}


def test_applying_a_claim_and_its_volume_again_keeps_them_bound():
    engine = cluster(pv("v", "n2"), pvc("c"), pod("p", pvcs=["c"]))
    assert outcome(engine) == "n2"
    engine.apply(pv("v", "n2"), pvc("c"))
    assert (volume_claim(engine).volume_name, volumes(engine)) == ("v", {"v": ("Bound", "default/c")})


def test_an_update_may_tie_a_waiting_claim_or_a_free_volume():
    engine = cluster(pv("v"), pv("w"), pvc("c"))
    engine.apply(pvc("c", volumeName="v"), pv("w", **reserved_for("later")))
    assert volumes(engine) == {"v": ("Bound", "default/c"), "w": ("Available", "default/later")}


@pytest.mark.parametrize("gone", ["pv/v", "pvc/c", "sc/fast", "node/n2"])
def test_an_object_that_is_deleted_during_a_binding_does_not_come_back(gone):
    user = pod("p", pvcs=["c", "new"])
    engine = cluster(storage_class("fast"), pv("v", "n2"), pvc("c"), pvc("new", "fast"), user)
    engine.host.bind_call = lambda bind: engine.delete(gone)
    engine.step()
    bound = sorted(key for phase, key in volumes(engine).values() if phase == "Bound")
    wanted = {"sc/fast": ["default/c"], "node/n2": ["default/c", "default/new"]}.get(gone, ["default/new"])
    assert bound == wanted


def test_a_claim_that_is_bound_during_a_binding_takes_no_second_volume():
    engine = cluster(pv("v", "n2", size=5), pv("w"), pvc("c"), pod("p", pvcs=["c"], nodeSelector={HOST: "n2"}))
    engine.host.bind_call = lambda bind: engine.apply(pvc("c", volumeName="w"))
    engine.step()
    assert (volume_claim(engine).volume_name, volumes(engine)["v"][0]) == ("w", "Available")


def test_beside_real_controllers_the_host_writes_no_volume():
    engine = cluster(pv("v", "n2"), pvc("c"), pod("p", pvcs=["c"]))
    engine.host.controllers.enabled = False
    engine.step()
    assert engine.core.world.store.delivered(PersistentVolume, "v").phase == "Available"


def ephemeral_pod():
    volume = {"name": "tmp", "ephemeral": {"volumeClaimTemplate": {"spec": pvc("", "fast")["spec"]}}}
    return pod("p", volumes=[volume])


def test_an_ephemeral_volume_goes_with_its_pod():
    engine = cluster(storage_class("fast"), ephemeral_pod())
    assert (outcome(engine), list(volumes(engine).values())) == ("n1", [("Bound", "default/p-tmp")])
    engine.finish("p")
    assert (volume_claim(engine, "p-tmp"), volumes(engine)) == (None, {})


def test_a_dumped_ephemeral_claim_stays_for_the_next_pod_of_that_name():
    owner = {"ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "p", "controller": True}]}
    own = dumped(pvc("p-tmp", "fast", meta=owner))
    engine = cluster(storage_class("fast"), own, dumped(ephemeral_pod()))
    engine.delete("pod/p")
    assert volume_claim(engine, "p-tmp").from_server
    engine.apply(ephemeral_pod())
    assert outcome(engine) == "n1"


def test_a_shared_claim_keeps_its_devices_until_its_last_pod_has_gone():
    engine = cluster(gpus("n2", 0), claim("c"), pod("p", claims=["c"]), pod("q", claims=["c"]))
    assert outcome(engine, "q") == "n2"
    engine.apply(claim("c"))
    engine.finish("p")
    assert stored(engine, ResourceClaim, "default/c").reserved_for == (engine.core.pod("default/q").uid,)
    assert devices_of(engine, "c") == "n2/g0"
    engine.finish("q")
    assert devices_of(engine, "c") is None


def test_a_claim_from_a_template_is_created_when_the_template_arrives_and_goes_with_its_pod():
    engine = cluster(gpus("n2", 0), pod("p", template="t"))
    engine.apply(claim_template("t"))
    assert (outcome(engine), devices_of(engine, "p.own")) == ("n2", "n2/g0")
    engine.finish("p")
    assert stored(engine, ResourceClaim, "default/p.own") is None


def test_a_claim_that_a_pod_owns_and_names_outlives_the_pod():
    engine = cluster(gpus("n2", 0), claim("c"), pod("p", claims=["c"]))
    engine.apply(evolve(stored(engine, ResourceClaim, "default/c"), owner_uid=engine.core.pod("default/p").uid))
    assert outcome(engine) == "n2"
    engine.finish("p")
    assert devices_of(engine, "c") is None


def test_an_update_may_give_a_claim_the_allocation_that_it_lacks():
    result = {"request": "r0", "driver": "gpu.example.com", "pool": "n2", "device": "g0"}
    engine = cluster(gpus("n2", 0), claim("c"))
    engine.apply(dumped(claim("c"), allocation={"devices": {"results": [result]}}))
    assert devices_of(engine, "c") == "n2/g0"


@pytest.mark.parametrize(
    ("change", "enabled", "left"),
    [
        ({}, True, None),
        ({}, False, "n2/g0"),
        ({"claim_uid": "earlier"}, True, "n2/g0"),
        ({"reserved_for": ()}, True, "n2/g0"),
        ({"claim": "default/gone"}, True, "n2/g0"),
    ],
)
def test_a_claim_is_deallocated_only_as_the_scheduler_saw_it(change, enabled, left):
    engine = cluster(gpus("n2", 0), claim("c"), pod("p", claims=["c"]))
    engine.step()
    seen = stored(engine, ResourceClaim, "default/c")
    engine.host.controllers.enabled = enabled
    fields = {"claim": seen.key, "claim_uid": seen.uid, "reserved_for": seen.reserved_for}
    engine.host.carry_out([DeallocateClaim(**fields | change)])
    assert devices_of(engine, "c") == left


def test_each_next_pod_gets_a_new_volume_in_place_of_a_dumped_ephemeral_one():
    meta = owned_by("v1", "Pod", "p") | {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    own = dumped(pvc("p-tmp", "fast", meta=meta, volumeName="v"), phase="Bound")
    disk = pv("v", "n1", storageClassName="fast", persistentVolumeReclaimPolicy="Delete", **reserved_for("p-tmp"))
    engine = cluster(storage_class("fast"), dumped(disk, phase="Bound"), own, dumped(ephemeral_pod()))
    assert outcome(engine) == "n1"
    for host in ("n2", "n1"):
        engine.delete("pod/p")
        replacement = ephemeral_pod()
        replacement["spec"]["nodeSelector"] = {HOST: host}
        engine = engine.fork()
        engine.apply(replacement)
        assert (outcome(engine), list(volumes(engine).values())) == (host, [("Bound", "default/p-tmp")])


@pytest.mark.parametrize("volume_comes_first", [True, False])
@pytest.mark.parametrize(("size", "host"), [(5, "n3"), (4, "n1")])
def test_a_suitable_volume_that_names_a_claim_waits_for_no_consumer(volume_comes_first, size, host):
    engine = cluster(storage_class("fast"))
    pair = [pv("v", "n3", size, storageClassName="fast", **reserved_for("c")), pvc("c", "fast", size=5)]
    for each in pair if volume_comes_first else reversed(pair):
        engine.apply(each)
    engine.apply(pod("p", pvcs=["c"]))
    assert outcome(engine) == host
