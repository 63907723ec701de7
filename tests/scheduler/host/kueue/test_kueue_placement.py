"""Where a leader and slices go in a Topology, and what the answer says if they have no place."""

import pytest

from gangsched import Engine, make_node
from tests.kueue_manifests import (
    BLOCK,
    GPU,
    HOST,
    RACK,
    asking,
    flavor,
    host,
    job,
    kueue,
    places,
    placing_flavor,
    queue,
    template,
    topology,
)
from tests.scheduler.host.engines import reasons
from tests.scheduler.host.kueue_objects import PREEMPTS, covering, with_pods
from tests.scheduler.host.kueue_racks import hall, in_rack, job_set, layered, plain_pod, spread

REQUIRES = f"it requires one {RACK}, and the best one,"
NEVER = "even if all other jobs end"


def with_leader(leader_gpus, workers, gpus=1, **request):
    head, rest = (asking(template(each), group_name="g", **request) for each in (leader_gpus, gpus))
    return job_set("j", head=(1, head), rest=(workers, rest))


# --- a leader and its workers -----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("nodes", "manifest", "expected"),
    [
        ({"b-r1-1": 8, "b-r2-1": 4, "b-r3-1": 3}, with_leader(2, 2, required_topology=RACK), ("b-r2-1", {"b-r2-1": 2})),
        (
            {"b-r1-1": 3, "b-r1-2": 3, "b-r2-1": 4, "b-r2-2": 2},
            with_leader(4, 2, required_topology=RACK),
            ("b-r2-1", {"b-r2-2": 2}),
        ),
        (
            {"b-r1-1": 8, "b-r1-2": 4, "b-r1-3": 3},
            with_leader(2, 2, required_topology=RACK),
            ("b-r1-2", {"b-r1-2": 2}),
        ),
        (
            {"b-r1-1": 4, "b-r1-2": 3, "b-r1-3": 2},
            with_leader(1, 5, required_topology=RACK),
            ("b-r1-1", {"b-r1-1": 3, "b-r1-3": 2}),
        ),
        (
            {"b-r1-1": 4, "b-r1-2": 4, "b-r1-3": 1},
            with_leader(1, 2, 4, required_topology=RACK),
            ("b-r1-3", {"b-r1-1": 1, "b-r1-2": 1}),
        ),
        (
            {"b-r1-1": 3, "b-r2-1": 3, "b-r2-2": 2},
            with_leader(3, 2, 2, preferred_topology=RACK),
            ("b-r1-1", {"b-r2-1": 1, "b-r2-2": 1}),
        ),
        ({"a-r1-1": 4, "b-r2-1": 2}, with_leader(4, 2, preferred_topology=RACK), ("a-r1-1", {"b-r2-1": 2})),
        (
            {"a-r1-1": 2, "b-r2-1": 4},
            with_leader(1, 4, preferred_topology=RACK),
            ("b-r2-1", {"b-r2-1": 3, "a-r1-1": 1}),
        ),
    ],
    ids=[
        "the tightest rack for both",
        "a rack with a node for the leader",
        "the tightest node for both",
        "the largest node, and the tightest for the rest",
        "a node that the workers do not need",
        "a rack of its own",
        "a block of its own",
        "the block with the most room",
    ],
)
def test_where_a_leader_goes(nodes, manifest, expected):
    assert spread(hall(nodes), manifest) == expected


def test_only_the_selector_of_the_workers_chooses_the_nodes_of_a_group():
    manifest = with_leader(1, 2, required_topology=RACK)
    manifest["spec"]["replicatedJobs"][1]["template"]["spec"]["template"]["spec"]["nodeSelector"] = {RACK: "r2"}
    assert spread(hall({"b-r1-1": 3, "b-r2-1": 4}), manifest) == ("b-r2-1", {"b-r2-1": 2})


def test_the_selector_of_a_leader_rules_a_flavor_out_for_its_workers_too():
    manifest = with_leader(1, 2, required_topology=RACK)
    manifest["spec"]["replicatedJobs"][0]["template"]["spec"]["template"]["spec"]["nodeSelector"] = {"pool": "b"}
    second = host("c-r3-1", pool="b"), placing_flavor("b"), *queue("q", {"a": 8, "b": 8})
    assert spread(hall(), *second, manifest) == ("c-r3-1", {"c-r3-1": 2})


def test_a_pod_set_that_asks_for_no_place_goes_to_a_flavor_without_a_topology():
    engine = hall()
    manifest = job_set("j", head=(1, template()), rest=(2, asking(template(4), required_topology=RACK)))
    plain = host("c-r3-1", pool="b"), host("c-r3-2", pool="b"), flavor("b"), *queue("q", {"a": 8, "b": 8})
    assert spread(engine, *plain, manifest) == ("c-r3-1", {"b-r1-1": 1, "b-r1-2": 1})
    engine.apply(host("c-r3-1", pool="b", unschedulable=True))
    assert (spread(engine), engine.evicted) == (("c-r3-1", {"b-r1-1": 1, "b-r1-2": 1}), {})


def test_pod_sets_without_a_group_are_placed_each_on_top_of_the_earlier_ones():
    head, rest = (asking(template(2), required_topology=RACK) for _ in range(2))
    engine = hall({"b-r1-1": 4, "b-r2-1": 6})
    assert spread(engine, job_set("j", head=(1, head), rest=(2, rest))) == ("b-r1-1", {"b-r2-1": 2})


# --- plain pod sets ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("nodes", "pods", "request_", "expected"),
    [
        (
            {"b-r1-1": 4, "b-r1-2": 3, "b-r1-3": 2, "b-r1-4": 1},
            6,
            {"required_topology": RACK},
            {"b-r1-1": 4, "b-r1-3": 2},
        ),
        ({"a-r1-1": 2, "a-r1-2": 2, "b-r2-1": 5}, 4, {"preferred_topology": RACK}, {"a-r1-1": 2, "a-r1-2": 2}),
        (
            {"a-r1-1": 4, "a-r2-1": 4, "b-r3-1": 2, "b-r3-2": 2, "b-r4-1": 1},
            5,
            {"preferred_topology": RACK},
            {"b-r3-1": 2, "b-r3-2": 2, "b-r4-1": 1},
        ),
        ({"b-r1-1": 0, "b-r1-2": 2, "b-r1-3": 3}, 4, {}, {"b-r1-2": 2, "b-r1-3": 2}),
    ],
    ids=["the tightest node for the rest", "the tightest rack", "the tightest block", "the least room first"],
)
def test_where_the_pods_of_one_pod_set_go(nodes, pods, request_, expected):
    assert spread(hall(nodes), asking(job("j", "q", pods), **request_)) == (None, expected)


def test_a_job_without_a_place_tries_each_next_flavor():
    others = (
        each for name in "bcd" for each in (placing_flavor(name), host(f"{name}-r-1", 4 if name == "b" else 8, name))
    )
    assert places(hall(), *others, *queue("q", dict.fromkeys("abcd", 99)), in_rack("j", 1, 8)) == {"j": ["c-r-1"]}


def test_a_job_that_has_a_place_but_no_quota_evicts():
    engine = hall()
    places(engine, *queue("q", 4, **PREEMPTS), in_rack("low", 1, priority=1))
    assert places(engine, in_rack("high", 1, priority=2)) == {"high": ["b-r1-1"]}


# --- slices -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("nodes", "manifest", "expected"),
    [
        ({"b-r1-1": 5, "b-r2-1": 4}, layered(4, (HOST, 2), required_topology=RACK), {"b-r2-1": 4}),
        ({"b-r1-1": 3, "b-r1-2": 2, "b-r1-3": 1}, layered(2, (HOST, 2), required_topology=RACK), {"b-r1-2": 2}),
        (
            {"b-r1-1": 3, "b-r1-2": 1, "b-r2-1": 3, "b-r2-2": 3},
            layered(4, (RACK, 4), (HOST, 2)),
            {"b-r2-1": 2, "b-r2-2": 2},
        ),
        (
            {"b-r1-1": 3, "b-r1-2": 3, "b-r1-3": 1},
            layered(3, (RACK, 3), required_topology=RACK),
            {"b-r1-3": 1, "b-r1-1": 2},
        ),
    ],
    ids=["equal racks", "equal nodes", "every layer counts", "the least room first within a slice"],
)
def test_where_slices_go(nodes, manifest, expected):
    assert spread(hall(nodes), manifest) == (None, expected)


def test_the_pods_beyond_the_last_slice_keep_their_job_from_becoming_ready():
    engine = hall()
    places(engine, layered(3, (HOST, 2)))
    text = "Kueue has admitted its job, but assigns no node to the pods beyond the last whole slice."
    assert ([each.summary for each in engine.why()], engine.lifecycle.next_due()) == ([text], 1800 * 10**9)


# --- room -------------------------------------------------------------------------------------------------------------


def test_without_a_hostname_level_the_taints_of_a_rack_are_not_checked():
    engine = hall({"b-r2-1": 8}, (BLOCK, RACK))
    places(engine, host("b-r1-1", taints=[{"key": "team", "effect": "NoSchedule"}]), in_rack("j", 1))
    assert engine.cluster.pods["default/j-00000"].spec.node_selector == {"pool": "a", BLOCK: "b", RACK: "r1"}


@pytest.mark.parametrize(("levels", "second"), [((BLOCK, RACK, HOST), "r2"), ((BLOCK, RACK), "r1")])
def test_flavors_see_each_others_assignments_only_on_single_hosts(levels, second):
    engine = hall({"b-r1-1": 4, "b-r2-1": 4}, levels)
    twin = kueue("ResourceFlavor", "twin", nodeLabels={"pool": "a"}, topologyName="hall")
    places(engine, twin, *queue("z", {"twin": 100}), in_rack("first", 1))
    places(engine, in_rack("j", 1, to="z"))
    selector = engine.cluster.pods["default/j-00000"].spec.node_selector
    assert selector.get(RACK, selector.get(HOST, "b-?-1").split("-")[1]) == second


def test_every_pod_takes_one_of_the_nodes_pods():
    small = host("b-r1-1", 8)
    small["status"]["allocatable"]["pods"] = 3
    engine = hall({})
    assert list(places(engine, small, plain_pod("x", "b-r1-1", 0), in_rack("big", 3, 1), in_rack("j", 2, 1))) == [
        "x",
        "j",
    ]


@pytest.mark.parametrize("end", [Engine.finish, Engine.delete])
def test_a_pod_that_the_scheduler_has_placed_takes_room_until_it_ends(end):
    engine = hall({"b-r1-1": 4, "b-r2-1": 1})
    places(engine, in_rack("first", 1, 1))
    places(engine, plain_pod("x", None, 4))
    places(engine, in_rack("j", 1))
    assert "default/j-00000" not in engine.core.world.pods
    end(engine, "pod/x")
    assert places(engine)["j"] == ["b-r1-1"]


def test_the_topology_of_a_pod_group_is_not_read_and_that_is_said():
    gang = {"schedulingPolicy": {"gang": {}}, "schedulingConstraints": {"topology": [{"key": RACK}]}}
    engine = hall()
    places(engine, job("j", "q", 2, 4, completionMode="Indexed", scheduling=gang))
    assert engine.warnings == [
        "Kueue does not read the topology constraint of a PodGroup, and may pin its pods where kube-scheduler refuses "
        "them; use kueue.x-k8s.io/podset-required-topology instead"
    ]


def test_a_job_that_would_have_no_place_on_the_empty_cluster_evicts_nothing():
    engine = hall(**PREEMPTS)
    before = places(engine, in_rack("low", 2, priority=1))
    assert places(engine, in_rack("high", 3, priority=2)) == before


# --- no place ---------------------------------------------------------------------------------------------------------

CPUS = {"coveredResources": ["cpu"], "flavors": [{"name": "b", "resources": [{"name": "cpu", "nominalQuota": 8}]}]}
NO_FLAVOR = "no flavor of ClusterQueue q suits its pods; for flavor a,"
IDLE = asking(
    {"metadata": {"annotations": {}}, "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]}},
    required_topology=RACK,
)
NOTHING = "pods request nothing, so they get no flavor with a Topology"


@pytest.mark.parametrize(
    ("objects", "reason"),
    [
        (
            [layered(10, (HOST, 5), required_topology=RACK)],
            f"{REQUIRES} b/r1, has free capacity for 0 of 10 pods in slices of 5 within one {HOST}, {NEVER}",
        ),
        (
            [layered(9, (HOST, 3), required_topology=RACK)],
            f"{REQUIRES} b/r1, has free capacity for 6 of 9 pods in slices of 3 within one {HOST}, {NEVER}",
        ),
        (
            [layered(15, (HOST, 3))],
            f"the nodes of flavor a have free capacity for 12 of 15 pods in slices of 3 within one {HOST}, {NEVER}",
        ),
        (
            [with_leader(3, 6, required_topology=RACK)],
            f"{REQUIRES} b/r1, has free capacity for 5 of 6 pods of rest beside their leader, {NEVER}",
        ),
        (
            [with_leader(5, 2, required_topology=RACK)],
            f"{REQUIRES} b/r1, has free capacity for 0 of 2 pods of rest beside their leader, {NEVER}",
        ),
        (
            [host("c-r3-1", 2), with_leader(3, 16, preferred_topology=RACK)],
            f"the nodes of flavor a have free capacity for 15 of 16 pods of rest beside their leader, {NEVER}",
        ),
        (
            [with_leader(5, 2, preferred_topology=RACK)],
            f"the nodes of flavor a have free capacity for 0 of 2 pods of rest beside their leader, {NEVER}",
        ),
        (
            [layered(2, (BLOCK, 2), required_topology=RACK)],
            f"the level of its slices, {BLOCK}, is above its level {RACK}",
        ),
        (
            [layered(4, (HOST, 4), (RACK, 2))],
            "its layers of slices are not in the order of the levels of Topology hall",
        ),
        ([job_set("j", only=(1, IDLE))], f"its {NOTHING}"),
        ([job_set("j", work=(1, template()), idle=(1, IDLE))], f"its idle {NOTHING}"),
        (
            [placing_flavor("b"), *queue("q", {"b": 8}), in_rack("j", 1)],
            "flavor b needs the label pool=b, which no node that is Ready and not cordoned has",
        ),
        (
            [topology(["zone", "row", RACK]), in_rack("j", 1)],
            "flavor a needs the labels zone, row, which no node that is Ready and not cordoned has",
        ),
        (
            [make_node("bare").label("pool", "b").obj(), placing_flavor("b"), *queue("q", {"b": 8}), in_rack("j", 1)],
            "no node that is Ready and not cordoned has the nodeLabels of flavor b and the labels "
            f"{BLOCK}, {RACK}, {HOST}",
        ),
        (
            [
                placing_flavor("b"),
                *queue("q", 0, resourceGroups=[CPUS, *queue("q", 8)[0]["spec"]["resourceGroups"]]),
                with_pods(in_rack("j", 1), {"cpu": 1}),
            ],
            "its pods would need a single placement across the Topologies of the flavors b and a",
        ),
        (
            [flavor(), in_rack("j", 1)],
            f"{NO_FLAVOR} it has no topologyName, and the pods ask for topology-aware placement",
        ),
        ([topology([HOST]), in_rack("j", 1)], f"{NO_FLAVOR} its Topology hall has no level {RACK}"),
        (
            [asking(job("j", "q"), unconstrained_topology="false")],
            f"{NO_FLAVOR} kueue.x-k8s.io/podset-unconstrained-topology is false, so the pods name no level",
        ),
        (
            [flavor("b"), *queue("q", {"a": 8, "b": 8}), with_pods(job("j", "q"), nodeSelector={"pool": "a"})],
            f"{NO_FLAVOR} it has a Topology, and the pods have no annotation such as "
            "kueue.x-k8s.io/podset-unconstrained-topology",
        ),
    ],
)
def test_the_answer_says_why_a_job_can_never_be_placed(objects, reason):
    engine = hall()
    engine.apply(objects)
    assert reasons(engine) == {"j": reason}


def test_the_answer_names_the_largest_holders_first_and_no_daemon():
    engine, daemon = hall({"b-r1-1": 12}), plain_pod("daemon", "b-r1-1", 1)
    daemon["metadata"]["ownerReferences"] = [
        {"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "d", "uid": "d", "controller": True}
    ]
    places(
        engine, daemon, plain_pod("x", "b-r1-1", 1), plain_pod("y", "b-r1-1", 2), in_rack("a", 1, 1), in_rack("b", 3, 1)
    )
    places(engine, in_rack("j", 3, 2), in_rack("huge", 12, 1))
    assert reasons(engine) == {
        "j": f"{REQUIRES} b/r1, has free capacity for 2 of 3 pods; capacity there is held by job/default/b,"
        " job/default/a; "
        "pods that Kueue has not placed use capacity there: pod/default/y, pod/default/x",
        "huge": f"{REQUIRES} b/r1, has free capacity for 11 of 12 pods, {NEVER}",
    }


@pytest.mark.parametrize(
    ("quotas", "holders", "reason"),
    [
        ({"a": 99, "b": 99}, [], f"{REQUIRES} c/r3, has free capacity for 3 of 4 pods, {NEVER}"),
        ({"a": 99, "b": 15}, [], f"{REQUIRES} b/r1, has free capacity for 2 of 4 pods, {NEVER}"),
        (
            {"a": 99, "b": 99},
            [host("c-r3-2", 4, "b"), plain_pod("x", "c-r3-1", 12)],
            f"{REQUIRES} c/r3, has free capacity for 1 of 4 pods;"
            " pods that Kueue has not placed use capacity there: pod/default/x",
        ),
    ],
    ids=["the closest", "with enough quota", "large enough once it is empty"],
)
def test_the_answer_speaks_of_the_flavor_that_comes_closest(quotas, holders, reason):
    engine = hall()
    engine.apply(host("c-r3-1", 12, "b"), placing_flavor("b"), *queue("q", quotas), *holders, in_rack("j", 4))
    assert reasons(engine) == {"j": reason}


def test_the_answer_looks_only_at_flavors_with_quota_for_every_resource_and_at_the_pods_of_the_best_rack():
    quotas = {"b": {GPU: 99, "cpu": 1}, "c": {GPU: 99, "cpu": 99}, "a": {GPU: 8, "cpu": 2}}
    engine, cpus = hall(), plain_pod("y", "b-r1-1", 0)
    cpus["spec"]["containers"][0]["resources"]["limits"]["cpu"] = 2
    others = plain_pod("x", "b-r1-1", 4), cpus, plain_pod("z1", "b-r2-1", 4), plain_pod("z2", "b-r2-2", 4)
    flavors = placing_flavor("b"), placing_flavor("c"), host("c-r3-1", 8, "b")
    engine.apply(*flavors, covering("q", quotas), *others, with_pods(in_rack("j", 2), {"cpu": 1}))
    pods = "pods that Kueue has not placed use capacity there: pod/default/y, pod/default/x"
    assert reasons(engine) == {"j": f"{REQUIRES} b/r1, has free capacity for 1 of 2 pods; {pods}"}


def test_if_no_rack_is_large_enough_the_answer_names_the_largest():
    engine = hall({"b-r1-1": 4, "b-r2-1": 8})
    engine.apply(in_rack("j", 3))
    assert reasons(engine) == {"j": f"{REQUIRES} b/r2, has free capacity for 2 of 3 pods, {NEVER}"}


def test_a_pod_outside_kueue_takes_exactly_its_requests_and_one_pod():
    small = host("b-r1-1", 8)
    small["status"]["allocatable"]["pods"] = 5
    engine = hall({})
    places(engine, small, in_rack("first", 1, 1))
    assert len(places(engine, plain_pod("x", "b-r1-1", 3), in_rack("j", 8, 1, minimum=1))["j"]) == 3


def test_a_pin_is_added_to_the_pods_own_selector_on_a_node_that_has_every_level():
    engine, unracked = hall({"b-r1-1": 8}), host("b-r0-1")
    del unracked["metadata"]["labels"][RACK]
    engine.apply(unracked, with_pods(job("j", "q"), nodeSelector={BLOCK: "b"}))
    assert engine.cluster.pods["default/j-00000"].spec.node_selector == {BLOCK: "b", "pool": "a", HOST: "b-r1-1"}
