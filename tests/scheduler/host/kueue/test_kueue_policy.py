"""Kueue under its policies: the queues that share the nodes by weight, and what a replay assumes of given ones."""

import json

import pytest

from gangsched.host.controller import GateQueue
from gangsched.host.kueue.by_weight import levels_of, not_carried_over, objects_by_weight
from gangsched.host.kueue.catalog import Catalog
from gangsched.host.options import HostOptions, KueueOptions
from gangsched_framework.objects import Node, Queue
from gangsched_framework.quantity import UNIT
from gangsched_framework.testing import make_node, make_pod, make_pod_group
from tests.dump_manifests import condition, dumped
from tests.kueue_manifests import (
    BLOCK,
    GPU,
    HOST,
    RACK,
    after,
    asking,
    cluster,
    flavor,
    host,
    job,
    kueue,
    node,
    places,
    placing_flavor,
    queue,
    topology,
)
from tests.scheduler.host.engines import engine_with, reasons
from tests.scheduler.host.kueue_objects import local, unlabelled, within


def volcano_queue(name, **spec):
    return {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": {"name": name}, "spec": spec}


def with_options(*objects, **options):
    engine = engine_with(node(gpus=4), policy="kueue")
    engine.api_server.configure(HostOptions(kueue=KueueOptions(manages_every_job=True, **options)))
    engine.apply(*objects)
    return engine


def catalog(*manifests, **options):
    keys = (
        f"{each['kind']}/{each['metadata'].get('namespace', 'default')}/{each['metadata']['name']}"
        for each in manifests
    )
    return Catalog(dict(zip(keys, map(json.dumps, manifests), strict=True)), KueueOptions(**options))


# --- shares by weight -------------------------------------------------------------------------------------------------


def gpus(n):
    return {GPU: n * UNIT}


@pytest.mark.parametrize(
    ("a", "b", "c", "quotas"),
    [
        ({}, {}, {}, [(3,), (3,), (3,), (1,)]),
        ({}, {"weight": 2}, {"weight": 4}, [(1,), (2,), (5,), (2,)]),
        ({"weight": 0}, {"weight": 0}, {"weight": 0}, [(0,), (0,), (0,), (10,)]),
        (*[{"capability": gpus(2)}] * 3, [(2, 0), (2, 0), (2, 0)]),
        ({"capability": gpus(2)}, {"capability": gpus(9)}, {}, [(2, 0), (4, 5), (4,)]),
        ({"capability": gpus(0)}, {}, {}, [(0, 0), (5,), (5,)]),
        ({"guarantee": gpus(6)}, {"guarantee": gpus(1)}, {}, [(6, 0), (2, 1), (2,)]),
        ({"guarantee": gpus(8)}, {"capability": gpus(2)}, {}, [(8, 0), (1, 1), (1,)]),
        ({"guarantee": gpus(5)}, {"capability": gpus(0)}, {"capability": gpus(2)}, [(8, 3), (0, 0), (2, 0)]),
        ({"guarantee": gpus(8)}, {"guarantee": gpus(8)}, {}, [(8, 0), (8, 0), (0,)]),
        ({"guarantee": gpus(4), "capability": gpus(2)}, {}, {}, [(4, 0, 0), (3,), (3,)]),
    ],
)
def test_the_quota_is_the_share_within_its_bounds_and_the_limits_are_the_distance_to_them(a, b, c, quotas):
    """Each tuple has the nominalQuota, and the borrowingLimit and lendingLimit that are set.

    A fourth tuple is the Cohort's, which owns what the whole parts leave over.
    """
    queues = [Queue("c", **c), Queue("b", **b), Queue("a", **a)]
    made = objects_by_weight(queues, [make_node("n").capacity(**{GPU: 10}).obj()])
    written = (each["spec"]["resourceGroups"][0]["flavors"][0]["resources"][0] for each in made[1::2])
    assert [tuple(each.values())[1:] for each in written] == quotas


def test_any_queue_may_borrow_what_the_equal_quotas_leave_over():
    engine = engine_with(node(gpus=8), *map(volcano_queue, "abc"), policy="kueue")
    engine.apply(make_pod("all").requests(gpu=8).in_queue("c").obj())
    engine.run_ready()
    assert list(engine.bindings) == ["default/all"]


@pytest.mark.parametrize(
    "spec, reclaims", [({}, False), ({"weight": 2}, True), ({"guarantee": {"resource": {GPU: 1}}}, True)]
)
def test_a_share_below_one_cannot_reclaim_until_the_warnings_advice_is_followed(spec, reclaims):
    engine = engine_with(node(gpus=2), volcano_queue("a", **spec), *map(volcano_queue, "bc"), policy="kueue")
    engine.apply(make_pod("borrower").requests(gpu=2).in_queue("c").obj())
    engine.run_ready()
    engine.apply(make_pod("late").requests(gpu=1).in_queue("a").obj())
    engine.run_ready()
    assert ("default/late" in engine.bindings) == reclaims
    assert sum("can borrow but not reclaim" in text for text in engine.warnings) == 1  # c's share is below one too


def test_the_objects_that_a_queue_becomes():
    closed = Queue("lab", weight=3, state="Closed", capability={"cpu": 3 * UNIT, "memory": 0})
    made = objects_by_weight([closed], [make_node("n").capacity(cpu=2, memory=1024).obj()], "hall")
    resources = [
        {"name": "cpu", "nominalQuota": "2000m", "borrowingLimit": "1000m"},
        {"name": "memory", "nominalQuota": 1024},
    ]
    assert made == [
        kueue("ResourceFlavor", "default", topologyName="hall"),
        kueue(
            "ClusterQueue",
            "lab",
            cohortName="cluster",
            namespaceSelector={},
            stopPolicy="Hold",
            preemption={"reclaimWithinCohort": "Any"},
            fairSharing={"weight": 3},
            resourceGroups=[
                {"coveredResources": ["cpu", "memory"], "flavors": [{"name": "default", "resources": resources}]}
            ],
        ),
        kueue("LocalQueue", "lab", clusterQueue="lab"),
    ]
    its_flavor, without_nodes, _ = objects_by_weight([Queue("lab")], [])
    assert (its_flavor["spec"], without_nodes["spec"]["resourceGroups"], "stopPolicy" in without_nodes["spec"]) == (
        {},
        [],
        False,
    )


@pytest.mark.parametrize(
    ("a", "b", "lost"),
    [
        ({"priority": 5}, {}, "spec.priority"),
        ({"priority": 5}, {"priority": 5}, None),
        ({"parent": "b"}, {"parent": "root"}, "spec.parent"),
        ({"deserved": gpus(1)}, {}, "spec.deserved"),
        ({"reclaimable": False}, {}, "spec.reclaimable: false"),
        (
            {"annotations": {"volcano.sh/hierarchy": "root/b/a"}},
            {"annotations": {"volcano.sh/hierarchy": "root/b"}},
            "annotation volcano.sh/hierarchy",
        ),
    ],
)
def test_a_field_is_said_to_be_lost_only_where_it_decides_something(a, b, lost):
    texts = list(not_carried_over([Queue("root", reclaimable=False), Queue("a", **a), Queue("b", **b)]))
    assert texts == [f"Kueue's queues are converted from Volcano's, which drops the {lost} of Queue a"] * bool(lost)


def test_the_quotas_follow_the_nodes_and_the_queues():
    engine = engine_with(node(gpus=2), job("a", "x", 4), policy="kueue")
    assert after(engine) == {}
    assert after(engine, node("m", gpus=2)) == {"a": 4}
    engine.apply(volcano_queue("y", capability={GPU: 0}))
    engine.finish("a")
    assert after(engine, job("b", "y")) == {}
    assert after(engine, volcano_queue("y")) == {"b": 1}


def test_a_queue_gets_its_part_when_its_first_job_arrives():
    engine = engine_with(node(gpus=4), job("a", "x", 2), job("b", "x", 2), policy="kueue")
    assert after(engine) == {"a": 2, "b": 2}
    assert after(engine, job("c", "y", 2)) == {"a": 2, "c": 2}


def test_with_given_queues_only_the_default_one_may_go_without_a_manifest():
    closed = {**volcano_queue("closed"), "status": {"state": "Closed"}}
    jobs = unlabelled(job("plain", "")), job("lost", "typo"), job("held", "closed")
    engine = with_options(closed, *jobs, invents_queues="for Queues")
    assert reasons(engine) == {
        "lost": "the input has no Queue typo, only closed, default",
        "held": "Queue closed is not open",
    }


@pytest.mark.quick(only=["2-3-3"])
@pytest.mark.parametrize(("minimum", "quota", "admitted"), [(2, 3, 3), (2, 1, 0), (1, 1, 1), (None, 3, 0)])
def test_a_gang_without_kueues_label_may_be_admitted_with_its_minimum(minimum, quota, admitted):
    group = make_pod_group("g").min_count(minimum) if minimum else make_pod_group("g")
    pods = (make_pod(f"p{n}").requests(**{GPU: 1}).in_group("g").obj() for n in range(4))
    engine = cluster(queue("default", quota), policy="kueue")
    engine.apply(group.obj(), *pods)
    assert len(engine.core.world.pods) == admitted


ASSUMED = "the input has no LocalQueue, so each job is assumed to reach the ClusterQueue of its queue's name; "
SERVES_ALL = (
    "LocalQueue x has no namespace, so it is assumed to serve every namespace; "
    "in a cluster it serves one namespace only"
)


@pytest.mark.parametrize(
    ("queues", "options", "warnings"),
    [
        (queue("x", 1)[:1], {}, [f"{ASSUMED}a cluster needs LocalQueues"]),
        (queue("x", 1), {}, [SERVES_ALL]),
        (queue("x", 1), {"ignores_namespaces": True}, []),
        ([], {"invents_queues": "for any name"}, []),
    ],
    ids=["no LocalQueue", "no namespace", "a table", "shares by weight"],
)
def test_a_job_is_told_if_it_gets_another_queue_than_a_cluster_would_give_it(queues, options, warnings):
    engine = with_options(flavor(), *queues, within("ml", job("j", "x")), assumes_local_queues=True, **options)
    assert (after(engine), engine.warnings) == ({"j": 1}, warnings)


def test_no_queue_is_invented_for_a_file_that_has_lost_its_own():
    assert reasons(with_options(job("a", "x"))) == {"a": "its namespace has no LocalQueue x"}


def test_under_the_policy_a_deleted_pod_returns_its_quota():
    engine = cluster(queue("x", 2), job("a", "x", 2), job("b", "x"), policy="kueue")
    engine.delete("pod/a-00000")
    assert after(engine) == {"a": 1, "b": 1}


@pytest.mark.parametrize(
    ("objects", "is_held"),
    [(queue("x", 0), False), (queue("default", 0), True), ([volcano_queue("default", capability={GPU: 0})], True)],
    ids=["no queue for it", "a default LocalQueue", "shares by weight"],
)
def test_a_job_that_a_cluster_ran_past_kueue_is_spared_only_if_no_queue_would_take_it(objects, is_held):
    options = {"spares_jobs_without_queue": True, "invents_queues": "for Queues"}
    named = unlabelled(job("named", ""))
    named["spec"]["template"]["metadata"]["annotations"]["scheduling.volcano.sh/queue-name"] = "lab"
    engine = with_options(flavor(), *objects, unlabelled(job("plain", "")), named, **options)
    assert after(engine) == ({} if is_held else {"plain": 1})


# --- the Topology of kueue-topology -----------------------------------------------------------------------------------


def test_the_levels_are_the_labels_that_nodes_have_with_the_fewest_values_first():
    labels = [{HOST: name, "rack": name, "zone": "z", "row": name} for name in "ab"]
    nodes = [Node(each[HOST], labels=each) for each in labels]
    assert levels_of([HOST, "row", "absent", "rack", "zone"], nodes) == ("zone", "rack", "row", HOST)


def test_a_level_is_added_once_a_node_has_its_label():
    manifest = asking(job("j", "x", 1, 4), required_topology=RACK)
    engine = engine_with(flavor(), queue("x", 8), manifest, policy="kueue-topology")
    assert places(engine, host("b-r1-1")) == {"j": ["b-r1-1"]}
    unracked, foreign = host("b-r1-2"), node("foreign", pool="b")
    del unracked["metadata"]["labels"][RACK]
    engine.apply(foreign)
    assert engine.warnings == []
    engine.apply(unracked)
    assert engine.warnings == [f"Kueue places no job on the nodes without the label {RACK}, a level of its Topology"]


def test_a_flavor_without_a_topology_gets_the_first_by_name():
    first = {**topology([BLOCK]), "metadata": {"name": "aisle"}}
    placed, shared = catalog(topology(), first, flavor("b"), placing_flavor()), catalog(topology(), first)
    placed.place_all((HOST,))
    shared.share_by_weight([], [])
    levels = {name: each.levels for name, each in (placed.flavors | shared.flavors).items()}
    assert levels == {"a": (BLOCK, RACK, HOST), "b": (BLOCK,), "default": (BLOCK,)}


# --- what is assumed --------------------------------------------------------------------------------------------------

X, ANYWHERE = queue("x", 1)
ASSUMES, TABLE = {"assumes_local_queues": True}, {"ignores_namespaces": True}


@pytest.mark.parametrize(
    ("local_queues", "options", "name", "expected"),
    [
        ([ANYWHERE], {}, "x", ("ml", "x", "", True)),
        ([ANYWHERE], ASSUMES, "x", ("default", "x", "x", False)),
        ([ANYWHERE, local("x", "other", "ai")], ASSUMES, "x", ("default", "x", "x", True)),
        ([ANYWHERE, local("x", "own", "ml")], ASSUMES, "x", ("ml", "x", "own", True)),
        ([ANYWHERE], {**ASSUMES, "removed": ("LocalQueue/ml/x",)}, "x", ("ml", "x", "", True)),
        ([local("x", "x")], ASSUMES, "x", ("ml", "x", "", True)),
        ([], ASSUMES, "x", ("ml", "x", "x", False)),
        ([], ASSUMES, "typo", ("ml", "typo", "", False)),
        ([], {}, "x", ("ml", "x", "", False)),
        ([local("y", "x")], ASSUMES, "x", ("ml", "x", "", False)),
        ([], {**ASSUMES, "removed": ("LocalQueue/ai/y",)}, "x", ("ml", "x", "", False)),
        ([local("y", "last", "web"), local("y", "first", "ai")], TABLE, "y", ("ai", "y", "first", True)),
        ([local("y", "other")], TABLE, "x", ("ml", "x", "x", False)),
        ([local("x", "x", "ml")], {}, "x", ("ml", "x", "x", False)),
        ([local("x", "x", "ml")], {}, "ml/x", ("ml", "x", "x", True)),
        ([], {}, "ml/x", ("ml", "x", "", True)),
    ],
)
def test_the_queue_that_a_job_of_namespace_ml_reaches(local_queues, options, name, expected):
    """The namespace and name of its LocalQueue, the ClusterQueue, and whether views must show the namespace."""
    assert catalog(X, *local_queues, **options).queue_named("ml", name) == GateQueue(*expected)


ACTIVE, INACTIVE = (condition("Active", status) for status in ("True", "False"))
IN_A, IN_B = ([{"name": name}] for name in "ab")


@pytest.mark.parametrize(
    ("cluster_queue", "others", "exists"),
    [
        (X, [], False),
        (dumped(X), [], True),
        (dumped(X), [flavor("b")], False),
        (dumped(X, flavorsUsage=IN_A), [flavor("b")], False),
        (dumped(X, conditions=[INACTIVE]), [], False),
        (dumped(X, conditions=[condition("Other", "False"), ACTIVE]), [], True),
        (dumped(X, conditions=[ACTIVE]), [flavor("b")], False),
        (dumped(X, conditions=[ACTIVE], flavorsUsage=IN_A), [flavor("b")], True),
        (dumped(X, conditions=[ACTIVE], flavorsReservation=IN_B), [], False),
    ],
)
def test_when_a_flavor_that_an_exported_queue_names_is_assumed_to_exist(cluster_queue, others, exists):
    assert catalog(cluster_queue, *others).assumed_objects() == ["ResourceFlavor a"] * exists
    assert catalog(cluster_queue, *others, removed=("ResourceFlavor/default/a",)).assumed_objects() == []


@pytest.mark.parametrize(
    ("others", "removed", "missing"),
    [
        ([], (), ""),
        ([kueue("AdmissionCheck", "other")], (), "budget"),
        ([], ("AdmissionCheck/default/budget",), "budget"),
    ],
)
def test_a_check_is_assumed_to_exist_only_if_the_input_has_none_and_has_lost_none(others, removed, missing):
    checked, _ = queue("x", 1, admissionChecksStrategy={"admissionChecks": [{"name": "budget"}]})
    found = catalog(checked, flavor(), *others, removed=removed)
    assert found.missing_check(found.cluster_queues["x"]) == missing
    assert found.assumed_objects() == ([] if missing else ["AdmissionCheck budget"])


@pytest.mark.parametrize(("removed", "missing"), [((), ""), (("Topology/default/hall",), "hall")])
def test_the_topology_of_an_exported_flavor_is_assumed_to_exist_unless_it_was_removed(removed, missing):
    found = catalog(queue("x", {"b": 1, "a": 1})[0], flavor("b"), dumped(placing_flavor()), removed=removed)
    assert found.missing_topology(found.cluster_queues["x"]) == missing
