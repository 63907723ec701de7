"""When a pool grows, by how many nodes, and which nodes are its members."""

import pytest

from gangsched_framework.durations import SECOND
from gangsched_framework.gpus import GPU_MILLI
from tests.kueue_manifests import GPU, HOST
from tests.pool_manifests import job, member, pool
from tests.scheduler.host.engines import engine_with
from tests.scheduler.host.pool_runs import (
    APART,
    FIXED,
    UNSCHEDULABLE,
    at,
    bare_pod,
    changes,
    counts,
    offering,
    requesting,
    settled,
    with_container,
)

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def added(*objects):
    return {name: each[0] for name, each in counts(settled(*objects)).items() if each[0]}


# --- when -------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("arrivals", "ordered"),
    [
        ({8: "cpu"}, 10),
        ({9: "cpu"}, 20),
        ({0: "cpu", 9: "cpu"}, 10),
        ({0: "example.com/nic"}, 10),
        ({0: GPU_MILLI}, 30),
        ({0: GPU, 25: GPU}, 30),
        ({1: GPU}, 40),
        ({0: "cpu", 5: GPU}, 40),
    ],
    ids=str,
)
def test_a_scan_waits_until_the_oldest_pod_is_2_seconds_old_and_the_oldest_with_a_gpu_30(arrivals, ordered):
    engine = engine_with(offering(pool(), **{"example.com/nic": 1, GPU_MILLI: 8000}))
    for time, resource in arrivals.items():
        at(engine, time)
        engine.apply(requesting(f"at-{time}", **{resource: 1}))
    assert changes(engine) == {ordered + 60: "+gpu-1"}


@pytest.mark.parametrize(("boot", "ready"), [("0s", 30), ("15s", 45)])
def test_a_node_comes_after_its_boot_time_also_between_two_scans(boot, ready):
    engine = engine_with(pool(boot=boot), job("a"))
    assert (changes(engine), len(engine.bindings)) == ({ready: "+gpu-1"}, 1)
    assert engine.cluster.nodes["gpu-1"].node.creation_timestamp == ready * SECOND


def test_one_pool_grows_in_each_scan_and_each_node_boots_on_its_own():
    work = [job(name, nodeSelector={"pool": name}) for name in "abc"]
    engine = engine_with(pool("a", boot="95s"), pool("b"), pool("c", boot="105s"), *work)
    assert changes(engine) == {100: "+b-1", 125: "+a-1", 155: "+c-1"}


def test_a_fork_knows_when_each_node_is_ready():
    engine = engine_with(
        pool(), pool("slow", boot="95s"), *(job(name, nodeSelector={"pool": name}) for name in ("gpu", "slow"))
    )
    at(engine, 50)
    assert changes(engine.fork()) == {90: "+gpu-1", 135: "+slow-1"}


def test_a_pod_that_fits_a_booting_node_brings_no_other():
    engine = engine_with(pool(), job("a", gpus=4))
    at(engine, 35)
    engine.apply(job("b", gpus=4), job("c", gpus=4))
    assert changes(engine) == {90: "+gpu-1", 130: "+gpu-2"}


def test_the_pod_with_the_higher_priority_gets_the_room_of_a_booting_node():
    """The other pod then decides which pool grows."""
    engine = engine_with(pool(max=1), pool("small", gpus=2), job("first", gpus=4))
    at(engine, 30)
    engine.apply(pool("medium", gpus=4, cpu=64), job("a", gpus=4), job("b", gpus=2, priority=9))
    assert changes(engine, 200) == {90: "+gpu-1", 120: "+medium-1"}


def test_no_pool_acts_if_the_controllers_are_off():
    engine = engine_with(pool(), member("idle"), bare_pod("a"), bare_pod("b"))
    engine.host.controllers.enabled = False
    assert (at(engine, 500), engine.lifecycle.next_due(), counts(engine)) == ((1, 1), None, {"gpu": (0, 0, 0)})


def test_a_pool_of_a_fixed_size_plans_no_scan():
    engine = engine_with(member("n1"), pool(min=1, max=1), job("a", 2))
    assert engine.lifecycle.next_due() is None
    engine.apply(pool("elastic"))
    assert changes(engine) == {90: "+elastic-1"}


# --- for which pods ---------------------------------------------------------------------------------------------------


def test_a_pod_brings_a_node_once_the_scheduler_has_tried_it():
    engine = engine_with(pool(), job("a"))
    engine.advance(45)
    engine.run_ready()
    assert changes(engine) == {110: "+gpu-1"}


def test_a_waiting_pod_that_is_being_deleted_brings_no_node():
    leaving = bare_pod("a")
    engine = engine_with(pool(), leaving)
    at(engine, 5)
    leaving["metadata"]["deletionTimestamp"] = "2000-01-01T00:00:05Z"
    engine.apply(leaving)
    assert changes(engine) == {}


@pytest.mark.parametrize(
    ("status", "reason", "nodes"),
    [("False", "Unschedulable", 1), ("False", "SchedulerError", 0), ("Unknown", "Unschedulable", 0)],
)
def test_a_pod_of_another_scheduler_brings_a_node_only_if_it_is_marked_unschedulable(status, reason, nodes):
    conditions = [{"type": "PodScheduled", "status": status, "reason": reason}]
    foreign = {**bare_pod("a", schedulerName="other"), "status": {"phase": "Pending", "conditions": conditions}}
    assert at(engine_with(foreign, pool()), 100) == (nodes, 0)


def test_a_nominated_pod_waits_for_its_victim_and_brings_no_node():
    engine = engine_with(pool(), member("n1", FIXED), bare_pod("low", "n1"), job("high", priority=9))
    engine.host.evict = lambda eviction: None
    assert changes(engine, 100) == {}


def test_a_nominated_pod_takes_the_room_that_its_victim_has_left_over():
    small = {**bare_pod("small", gpus=4, schedulerName="other"), "status": UNSCHEDULABLE}
    engine = engine_with(pool(), member("n1", FIXED), bare_pod("low", "n1", gpus=4), job("high", priority=9), small)
    engine.host.evict = lambda eviction: None
    assert changes(engine, 100) == {90: "+gpu-1"}


@pytest.mark.parametrize("spec", [{"unschedulable": True}, {"taints": [{"key": "team", "effect": "NoSchedule"}]}])
def test_the_room_of_a_node_that_refuses_the_pod_does_not_count(spec):
    assert added(pool(), {**member("n1", FIXED), "spec": spec}, job("a")) == {"gpu": 1}


@pytest.mark.parametrize(("port", "protocol", "nodes"), [(80, "TCP", 2), (80, "UDP", 1), (81, "TCP", 1)])
def test_pods_with_the_same_host_port_get_a_node_each(port, protocol, nodes):
    first = with_container(job("a", gpus=1), ports=[{"containerPort": 80, "hostPort": 80}])
    second = with_container(job("b", gpus=1), ports=[{"containerPort": 80, "hostPort": port, "protocol": protocol}])
    assert changes(engine_with(pool(), first, second)) == {90: " ".join(["+gpu-1", "+gpu-2"][:nodes])}


@pytest.mark.parametrize(("key", "nodes"), [("pool", {"gpu": 1}), (HOST, {})])
def test_a_node_comes_only_if_it_would_meet_the_affinity_to_a_running_pod(key, nodes):
    beside = {"podAffinity": {REQUIRED: [{"topologyKey": key, "labelSelector": {"matchLabels": {"app": "db"}}}]}}
    assert added(pool(), member("n1"), bare_pod("db", "n1"), job("a", affinity=beside)) == nodes


@pytest.mark.parametrize(("names", "nodes"), [(["gpu-1"], {"gpu": 1}), (["other"], {})])
def test_a_pod_that_names_its_node_brings_only_that_one(names, nodes):
    terms = [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": names}]}]
    affinity = {**APART, "nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}
    assert added(pool(), job("a", affinity=affinity)) == nodes


def test_the_room_beside_a_pod_that_repels_the_waiting_one_does_not_count():
    hermit = bare_pod("hermit", "n1", gpus=1, affinity=APART)
    term = {"topologyKey": HOST, "labelSelector": {"matchLabels": {"app": "hermit"}}}
    friend = bare_pod("friend", "n1", gpus=1, affinity={"podAffinity": {REQUIRED: [term]}})
    assert added(pool(), member("n1", FIXED), hermit, friend, job("a", gpus=1)) == {"gpu": 1}


def test_a_waiting_pod_repels_those_that_are_packed_after_it():
    work = job("hermit", gpus=1, cpu=8, affinity=APART), job("a", 2, gpus=1)
    assert changes(engine_with(pool(), *work), 100) == {90: "+gpu-1 +gpu-2"}


@pytest.mark.parametrize(("action", "nodes"), [("DoNotSchedule", "+gpu-1 +gpu-2 +gpu-3"), ("ScheduleAnyway", "+gpu-1")])
def test_only_a_hard_spread_brings_more_nodes(action, nodes):
    spread = {"maxSkew": 1, "topologyKey": HOST, "whenUnsatisfiable": action}
    spread |= {
        "labelSelector": {"matchLabels": {"app": "a"}},
        **({"minDomains": 3} if action == "DoNotSchedule" else {}),
    }
    assert changes(engine_with(pool(), job("a", 3, gpus=1, topologySpreadConstraints=[spread])), 100) == {90: nodes}


@pytest.mark.parametrize(("class_name", "nodes"), [("late", {"gpu": 1}), ("missing", {})])
def test_a_pod_brings_a_node_only_if_its_volume_can_be_made_there(class_name, nodes):
    storage = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "late"}}
    storage |= {"provisioner": "example.com/disk", "volumeBindingMode": "WaitForFirstConsumer"}
    spec = {"storageClassName": class_name, "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": 1}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": spec}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    assert added(pool(), storage, claim, job("a", volumes=volumes)) == nodes


def test_a_pod_with_resource_claims_brings_no_node_and_draws_a_warning():
    request = {"name": "gpu", "exactly": {"deviceClassName": "gpu"}}
    resource = {"apiVersion": "resource.k8s.io/v1", "metadata": {"name": "gpu"}}
    claim = {**resource, "kind": "ResourceClaim", "spec": {"devices": {"requests": [request]}}}
    work = job("a", resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}])
    engine = settled(pool(), {**resource, "kind": "DeviceClass", "spec": {}}, claim, work)
    assert counts(engine) == {"gpu": (0, 0, 0)}
    assert (
        "a pool's new nodes have no ResourceSlices, so the pool does not grow for a pod with resourceClaims"
        in engine.warnings
    )


# --- which pool, and how many nodes -----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("a", "b", "nodes"),
    [
        ({}, {}, {"a": 1}),
        ({"memory": "256Gi"}, {}, {"b": 1}),
        ({"cpu": 12}, {"cpu": 20}, {"b": 1}),
        ({"cpu": 8, "memory": "32Gi"}, {"cpu": 20}, {"a": 2}),
        ({"cpu": 16, "memory": "512Gi"}, {"cpu": 32, "memory": "64Gi"}, {"b": 1}),
    ],
    ids=["a tie", "memory", "two nodes waste more", "two nodes waste less", "the sum of both shares"],
)
def test_waste_is_the_unused_share_of_cpu_plus_that_of_memory(a, b, nodes):
    pools = offering(pool("b"), **b), offering(pool("a"), **a)
    assert added(*pools, requesting("j", 2, cpu=8, memory="32Gi")) == nodes


@pytest.mark.parametrize(("resource", "small", "large"), [("cpu", 12, 20), ("memory", "48Gi", "80Gi")])
def test_the_largest_pods_are_packed_first(resource, small, large):
    work = requesting("a", 2, **{resource: small}), requesting("b", 2, **{resource: large})
    assert changes(engine_with(pool(), *work), 70) == {70: "+gpu-1 +gpu-2"}


def test_a_new_node_takes_no_more_pods_than_it_allows():
    assert changes(engine_with(offering(pool(), pods=2), job("a", 4, gpus=1)), 100) == {90: "+gpu-1 +gpu-2"}


def test_the_estimate_for_one_pool_leaves_no_pod_behind_that_repels_it_from_the_next():
    by_zone = {"podAntiAffinity": {REQUIRED: [{"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "a"}}}]}}
    pools = (pool(name, cpu=cpu, labels={"zone": "z", "pool": name}) for name, cpu in (("big", 64), ("small", 8)))
    assert added(*pools, job("a", affinity=by_zone)) == {"small": 1}


def test_a_pod_that_fits_no_new_node_does_not_keep_the_others_from_theirs():
    assert changes(engine_with(pool(), job("huge", 2, cpu=64), job("a", 2)), 100) == {90: "+gpu-1 +gpu-2"}


def test_a_node_is_not_ordered_for_a_pod_that_its_daemon_sets_leave_no_room():
    def daemons(**fields):
        agent = job("agent", gpus=0, cpu=10, restartPolicy="Always", **fields)["spec"]["template"]
        spec = {"selector": {"matchLabels": {"app": "agent"}}, "template": agent}
        return {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "agent"}, "spec": spec}

    assert added(pool(), daemons(), job("a", cpu=23)) == {}
    assert added(pool(), daemons(), job("a", cpu=22)) == {"gpu": 1}
    assert added(pool(), daemons(nodeSelector={"pool": "other"}), job("a", cpu=23)) == {"gpu": 1}


# --- members ----------------------------------------------------------------------------------------------------------


def test_a_new_node_gets_the_lowest_free_number_as_wide_as_the_maximum():
    named = pool(max=10)
    named["spec"]["template"]["metadata"]["name"] = "a100"
    engine = engine_with(named, member("a100-02", FIXED), job("a", 3))
    assert changes(engine) == {90: "+a100-01 +a100-03"}
    assert engine.cluster.nodes["a100-03"].node.labels == {"pool": "gpu", HOST: "a100-03", "gangsched.dev/pool": "gpu"}


@pytest.mark.parametrize(
    ("a", "b", "owner"),
    [
        ({"pool": "gpu"}, {"pool": "gpu", "zone": "z"}, "b"),
        ({"zone": "z"}, {"pool": "gpu"}, "a"),
        ({"pool": "gpu", "zone": "other"}, {"pool": "gpu"}, "b"),
        ({}, {"pool": "other"}, None),
    ],
    ids=["the most labels", "then the first name", "all labels must match", "no labels"],
)
def test_an_existing_node_belongs_to_the_template_that_matches_best(a, b, owner):
    pools = [pool("b"), pool("a")]
    for each, labels in zip(pools, (b, a), strict=True):
        each["spec"]["template"]["metadata"]["labels"] = labels
    engine = settled(member("idle", pool(labels={"pool": "gpu", "zone": "z"})), *pools)
    assert counts(engine) == {name: (0, int(name == owner), 0) for name in "ab"}


def test_a_deleted_node_is_replaced_but_one_that_is_down_counts_towards_the_maximum():
    engine = engine_with(pool(max=2), member("n1"), member("n2"))
    engine.api_server.fail_node(engine.cluster.nodes["n1"].node)
    engine.delete("node/n2")
    engine.apply(job("a", 2))
    assert changes(engine.fork(), 100) == changes(engine, 100) == {90: "+gpu-1"}
    engine.api_server.repair_node("n1")
    engine.delete("node/n1")
    assert list(changes(engine, 200).values()) == ["+gpu-2"]


def test_a_node_that_loses_its_pools_label_leaves_room_for_another():
    engine = settled(pool(max=1), member("n1"), job("a", 2))
    engine.apply(member("n1", FIXED))
    engine.run()
    assert list(engine.cluster.nodes) == ["n1", "gpu-1"]


def test_the_nodes_of_a_deleted_pool_join_another_that_matches_them():
    engine = engine_with(pool("a", labels={"pool": "gpu"}), pool(), member("idle"))
    engine.delete("pool/a")
    assert (changes(engine), counts(engine)) == ({110: "-idle"}, {"gpu": (0, 1, 0)})


def test_a_deleted_pool_is_still_counted_if_it_has_changed_the_cluster():
    engine = settled(
        pool("grew"), pool("shrank", gpus=0), pool("unused", gpus=1), member("idle", pool("shrank", gpus=0)), job("a")
    )
    engine.delete("pool/grew", "pool/shrank", "pool/unused")
    assert counts(engine) == {"grew": (1, 0, 0), "shrank": (0, 1, 0)}
