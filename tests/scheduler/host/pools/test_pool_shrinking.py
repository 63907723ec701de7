"""Which nodes of a pool are unneeded, and when they go."""

import pytest

from gangsched.host.options import HostOptions
from gangsched_framework.durations import SECOND
from gangsched_framework.gpus import GPU_MILLI
from tests.kueue_manifests import GPU
from tests.pool_manifests import job, member, pool
from tests.scheduler.host.engines import engine_with
from tests.scheduler.host.pool_runs import (
    APART,
    FIXED,
    SAFE,
    UNSCHEDULABLE,
    at,
    bare_pod,
    changes,
    counts,
    offering,
    requesting,
)

CANDIDATE = {"key": "DeletionCandidateOfClusterAutoscaler", "effect": "PreferNoSchedule"}
GOES = {110: "-n1"}


def beside_spares(*objects, spares=1, like=FIXED):
    """The objects' pods are bound first. Then nodes come that belong to no pool."""
    engine = engine_with(*objects)
    engine.run_ready()
    engine.apply(member(f"spare{n}", like) for n in range(spares))
    return engine


def owned(name, on="n1", kind="ReplicaSet", namespace="default", **fields):
    manifest = bare_pod(name, on, **{"gpus": 1, **fields})
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": True}
    manifest["metadata"] |= {"namespace": namespace, "ownerReferences": [owner]}
    return manifest


def budget(allowed, namespace="default", **spec):
    spec = {"maxUnavailable": allowed, "selector": {"matchLabels": {"app": "a"}}, **spec}
    manifest = {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "spec": spec}
    return {**manifest, "metadata": {"name": "a", "namespace": namespace}, "status": {"disruptionsAllowed": allowed}}


def taints(engine):
    return {name: [taint.key for taint in view.node.taints] for name, view in engine.cluster.nodes.items()}


# --- load -------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("gpus", "requests", "goes"),
    [
        (0, {"cpu": 16, "memory": "64Gi"}, True),
        (0, {"cpu": "16001m", "memory": "1Gi"}, False),
        (0, {"cpu": 1, "memory": "65Gi"}, False),
        (8, {"cpu": 32, "memory": "128Gi", GPU: 4}, True),
        (8, {GPU: 5}, False),
    ],
    ids=str,
)
def test_a_node_may_be_half_full_and_with_gpus_only_they_count(gpus, requests, goes):
    template = pool(gpus=gpus)
    engine = beside_spares(template, member("n1", template), requesting("a", **requests), like=pool("fixed", gpus))
    engine.apply(member("other", pool("fixed", 8 - gpus, cpu=1)))
    assert changes(engine) == (GOES if goes else {})


@pytest.mark.parametrize(("whole", "halves", "goes"), [(0, 8, True), (0, 9, False), (3, 2, True), (3, 3, False)])
def test_shares_of_gpus_add_to_the_whole_ones(whole, halves, goes):
    template, spare = (offering(pool(name), **{GPU_MILLI: 8000}) for name in ("gpu", "fixed"))
    work = requesting("halves", halves, **{GPU_MILLI: 500}), job("whole", gpus=whole)
    assert changes(beside_spares(template, member("n1", template), *work, like=spare)) == (GOES if goes else {})


@pytest.mark.parametrize(("gpus", "cpu", "goes"), [(4, 1, True), (5, 1, False), (0, 16, True), (0, 17, False)])
def test_a_waiting_pod_counts_as_load_where_the_scan_has_placed_it(gpus, cpu, goes):
    template = pool(gpus=8 if gpus else 0)
    waiting = owned("a", "", gpus=gpus, cpu=cpu, schedulerName="other")
    waiting["status"] = UNSCHEDULABLE
    engine = beside_spares(template, member("n1", template), waiting)
    assert changes(engine) == (GOES if goes else {})


@pytest.mark.parametrize(("priority", "goes"), [(-10, False), (-11, True)])
@pytest.mark.parametrize(
    "others", [[], [bare_pod("filler", "n1", gpus=0, priority=-99)]], ids=["alone", "with a filler"]
)
def test_only_a_pod_below_priority_minus_10_is_no_load(priority, goes, others):
    engine = engine_with(pool(), member("n1"), bare_pod("a", "n1", priority=priority), *others)
    assert changes(engine) == (GOES if goes else {})


def test_a_pod_may_move_into_the_room_of_an_expendable_one():
    engine = beside_spares(pool(), member("n1"), owned("a", gpus=4))
    engine.apply(bare_pod("filler", "spare0", priority=-11))
    assert changes(engine) == GOES


# --- pods that keep their node ----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("objects", "goes"),
    [
        ([owned("a")], True),
        ([owned("a", kind="StatefulSet")], True),
        ([owned("a", kind="PyTorchJob")], False),
        ([owned("a", kind="PyTorchJob", annotations={SAFE: "true"})], True),
        ([bare_pod("a", "n1", gpus=1)], False),
        ([owned("a", annotations={SAFE: "on-completion"})], False),
        ([owned("a"), owned("b", annotations={SAFE: "false"})], False),
        ([owned("a", annotations={SAFE: "true"}), budget(0)], False),
        ([owned("a"), budget(1)], True),
        ([owned("b"), budget(0)], True),
        ([owned("a"), budget(0, "other")], True),
        ([owned("a"), budget(0, selector=None)], True),
        ([owned("a"), budget(0, selector={})], False),
    ],
)
def test_which_pods_may_be_evicted(objects, goes):
    assert changes(beside_spares(pool(), member("n1"), *objects)) == (GOES if goes else {})


@pytest.mark.parametrize(("listed", "goes"), [("one,two", True), ("one", False)])
def test_every_local_volume_must_be_listed_as_safe(listed, goes):
    volumes = [{"name": name, "emptyDir": {}} for name in ("one", "two")]
    pod = owned("a", volumes=volumes, annotations={f"{SAFE}-local-volumes": listed})
    assert changes(beside_spares(pool(), member("n1"), pod)) == (GOES if goes else {})


@pytest.mark.parametrize(("budgets", "time"), [([], 3700), ([budget(1, "kube-system")], 110)])
def test_a_pod_of_kube_system_keeps_its_node_for_an_hour_unless_it_has_a_budget(budgets, time):
    engine = beside_spares(pool(), member("n1"), owned("a", namespace="kube-system"), *budgets)
    assert changes(engine, 4000) == {time: "-n1"}


def test_a_terminating_pod_needs_no_other_node_and_does_not_count_as_evicted():
    leaving = bare_pod("a", "n1", gpus=1)
    leaving["metadata"]["deletionTimestamp"] = "2100-01-01T00:00:00Z"
    engine = engine_with(pool(), member("n1"), leaving)
    assert (changes(engine), counts(engine)) == (GOES, {"gpu": (0, 1, 0)})


# --- room elsewhere ---------------------------------------------------------------------------------------------------


def test_a_pod_does_not_move_to_a_node_that_goes_too():
    assert changes(engine_with(pool(), member("n1"), member("n2"), owned("a"))) == {110: "-n2"}


def test_the_pods_of_two_nodes_do_not_count_on_the_same_room():
    pods = owned("a", "n1", gpus=4), owned("b", "n2", gpus=4, nodeSelector={"pool": "fixed"})
    engine = engine_with(pool(), member("spare", pool("fixed", 4)), member("n1"), member("n2"), *pods)
    at(engine, 10)
    assert taints(engine) == {"spare": [], "n1": [CANDIDATE["key"]], "n2": []}


@pytest.mark.parametrize("affinity", [{}, APART], ids=["plain", "with anti-affinity"])
def test_a_node_whose_pods_do_not_all_move_leaves_the_room_to_others(affinity):
    elsewhere = {"nodeSelector": {"pool": "fixed"}}
    stuck = owned("a", gpus=3, affinity=affinity, **elsewhere), owned("b", nodeSelector={"pool": "none"})
    others = (
        owned("c", "n2", gpus=4, affinity=affinity, **elsewhere),
        owned("d", "n3", gpus=4, nodeSelector={"pool": "gpu"}),
    )
    engine = engine_with(pool(), *map(member, ("n1", "n2", "n3")), member("spare", pool("fixed", 4)), *stuck, *others)
    at(engine, 10)
    assert [name for name, keys in taints(engine).items() if keys] == ["n2", "n3"]


def test_a_node_that_was_unneeded_before_keeps_its_turn():
    pods = (
        owned("a", "n1", gpus=4),
        owned("b", "n2", gpus=4),
        owned("keeper", "n1", gpus=0, annotations={SAFE: "false"}),
    )
    engine = engine_with(pool(), member("n1"), member("n2"), *pods)
    at(engine, 50)
    engine.delete("pod/keeper")
    assert changes(engine) == {110: "-n2"}


# --- timers, taints and limits ----------------------------------------------------------------------------------------


def test_the_timer_starts_anew_if_the_node_was_needed_in_between():
    engine = engine_with(pool(), member("n1"))
    at(engine, 50)
    engine.apply(job("a"))
    at(engine, 65)
    engine.delete("job/a")
    assert changes(engine) == {170: "-n1"}


def test_a_node_keeps_its_own_taints():
    engine = engine_with(pool(), {**member("n1"), "spec": {"taints": [{"key": "own", "effect": "PreferNoSchedule"}]}})
    at(engine, 10)
    assert taints(engine) == {"n1": ["own", CANDIDATE["key"]]}
    engine.apply(job("a"))
    at(engine, 20)
    assert taints(engine) == {"n1": ["own"]}


def test_the_taint_in_a_dump_starts_the_timer_or_is_cleared_but_only_on_a_member():
    nodes = member("idle"), member("busy"), member("foreign", FIXED)
    engine = engine_with(pool(), *({**each, "spec": {"taints": [CANDIDATE]}} for each in nodes), bare_pod("a", "busy"))
    assert (changes(engine), taints(engine)) == ({100: "-idle"}, {"busy": [], "foreign": [CANDIDATE["key"]]})


def test_a_raised_minimum_clears_the_taint():
    engine = engine_with(pool(max=1), member("n1"))
    at(engine, 10)
    engine.apply(pool(min=1, max=1))
    assert (changes(engine), taints(engine)) == ({}, {"n1": []})


def test_an_unneeded_node_may_be_deleted_before_its_time():
    engine = engine_with(pool(), member("n1"), member("n2"))
    at(engine, 10)
    engine.delete("node/n1")
    assert (changes(engine), counts(engine)) == ({110: "-n2"}, {"gpu": (0, 1, 0)})


def test_no_node_goes_while_the_scan_waits_for_more_pods():
    engine = engine_with(pool(), member("n1"))
    at(engine, 100)
    engine.apply(job("huge", gpus=16))
    assert changes(engine, 200) == {130: "-n1"}


def test_empty_nodes_go_together_with_one_that_has_pods():
    engine = beside_spares(pool(), *map(member, ("n1", "n2", "n3", "n4")), owned("a", "n1"), owned("b", "n2"))
    assert (changes(engine), counts(engine)) == ({110: "-n1 -n3 -n4", 120: "-n2"}, {"gpu": (0, 4, 2)})


def draining(*objects):
    """The pod on n1 is evicted at 110, and runs on until 305."""
    engine = engine_with(*objects, member("n1"), owned("a"), member("spare", FIXED))
    engine.api_server.configure(HostOptions(grace=195 * SECOND))
    at(engine, 110)
    return engine


def test_while_a_node_is_drained_only_empty_ones_go_and_one_fewer_at_once():
    engine = draining(pool(max=20))
    engine.apply(member("n2"), owned("b", "n2"), *(member(f"e{n}") for n in range(10)))
    nine = " ".join(f"-e{n}" for n in range(9))
    assert changes(engine) == {220: nine, 230: "-e9", 305: "-n1", 505: "-n2"}


@pytest.mark.parametrize(("name", "gone"), [("gpu", {}), ("other", {220: "-e"})])
def test_a_node_that_is_drained_no_longer_counts_towards_the_minimum_of_its_own_pool(name, gone):
    engine = draining(pool())
    engine.apply(pool(min=1), pool("other"), member("e", pool(name)))
    assert changes(engine) == {**gone, 305: "-n1"}


def test_a_node_may_be_deleted_while_it_is_drained():
    engine = draining(pool())
    engine.delete("node/n1")
    assert (changes(engine), counts(engine)) == ({}, {"gpu": (0, 0, 1)})


def test_a_drain_ends_although_its_pool_is_deleted():
    engine = draining(pool())
    engine.delete("pool/gpu")
    assert changes(engine) == {305: "-n1"}


def test_a_node_with_one_gpu_is_judged_by_it_and_one_without_by_its_cpu():
    single, plain = pool(gpus=1), pool("cpu", gpus=0)
    nodes = member("n1", single), member("n2", plain)
    engine = beside_spares(
        single, plain, *nodes, owned("a", gpus=0, cpu=30), owned("b", "n2", gpus=0, cpu=30), spares=2
    )
    assert changes(engine) == GOES


def test_a_pod_that_repels_its_like_is_not_kept_from_moving_by_itself():
    term = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "a"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    template, spare = (pool(name, labels={"pool": name, "zone": "z"}) for name in ("gpu", "fixed"))
    assert changes(beside_spares(template, member("n1", template), owned("a", affinity=apart), like=spare)) == GOES
