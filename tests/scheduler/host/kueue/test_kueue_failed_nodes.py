"""What becomes of a job in a Topology when a node fails, and of the places that a dump shows."""

import pytest

from gangsched import Engine
from gangsched.host.kueue.topology.dumped import leaves_of
from gangsched.manifests.kueue.topology import TopologyRequest, request_in
from gangsched.manifests.kueue.workload import WorkloadView
from tests.dump_manifests import condition
from tests.dump_manifests import dumped as with_status
from tests.kueue_manifests import (
    BLOCK,
    GPU,
    HOST,
    RACK,
    asking,
    flavor,
    host,
    job,
    places,
    placing_flavor,
    queue,
    template,
    topology,
)
from tests.scheduler.host.engines import engine_with, reasons
from tests.scheduler.host.kueue_objects import pytorch
from tests.scheduler.host.kueue_racks import (
    TWO_RACKS,
    dumped,
    hall,
    in_rack,
    job_set,
    layered,
    objects,
    running_job,
    spread,
)

R1, R2 = ["b-r1-1", "b-r1-2"], ["b-r2-1", "b-r2-2"]
TAINTS = [{"key": "broken", "effect": "NoSchedule"}]


def drained(engine, *names):
    with_all = [engine.cluster.nodes[name].node for name in names]
    engine.api_server.request(lambda: list(map(engine.api_server.drain, with_all)))
    return places(engine)


def victims(engine):
    return {key.partition("/")[2]: by for key, by in engine.evicted.items()}


def pins(engine, name):
    pods = (pod for pod in engine.core.world.pods.values() if pod.workload and pod.workload[1] == name)
    return sorted((pod.spec.node_selector or {}).get(HOST, "") for pod in pods)


# --- failed nodes -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("request_", "nodes"),
    [
        ({"required_topology": RACK}, ["b-r1-1", "b-r1-3"]),
        ({"preferred_topology": RACK}, ["b-r0-1", "b-r1-1"]),
        ({}, ["b-r0-1", "b-r1-1"]),
    ],
)
def test_only_a_required_level_keeps_the_replacement_in_the_rack(request_, nodes):
    engine = hall(dict.fromkeys(R1, 4))
    places(engine, asking(job("j", "q", 2, 4), **request_))
    engine.apply(host("b-r0-1"), host("b-r1-3", 8), host("b-r2-1"))
    assert drained(engine, "b-r1-2") == {"j": nodes}
    assert victims(engine) == {"j-00001": "node/b-r1-2"}


def test_a_job_that_loses_its_only_node_may_change_its_rack():
    engine = hall({"b-r1-1": 4, "b-r2-1": 8})
    places(engine, in_rack("j", 2, 2), in_rack("later", 2, 4))
    engine.finish("later")
    assert drained(engine, "b-r1-1") == {"j": ["b-r2-1", "b-r2-1"]}


@pytest.mark.parametrize("trouble", ["drained too", "cordoned"])
def test_a_job_is_evicted_if_a_second_node_is_in_trouble(trouble):
    engine = hall(dict.fromkeys((*R1, "b-r1-3"), 4))
    places(engine, in_rack("j", 3))
    engine.apply(host("b-r1-4", 8), host("b-r1-5", 4), host("b-r1-2", unschedulable=trouble == "cordoned"))
    assert drained(engine, "b-r1-3", *["b-r1-2"] * (trouble == "drained too")) == {"j": ["b-r1-1", "b-r1-4", "b-r1-4"]}
    assert victims(engine)["j-00000"] in ("node/b-r1-2", "node/b-r1-3")


def test_the_new_place_is_held_and_the_old_one_is_free():
    engine = hall(dict.fromkeys((*R1, "b-r1-3"), 4))
    places(engine, in_rack("j", 2))
    drained(engine, "b-r1-2")
    assert places(engine, host("b-r1-2", unschedulable=False), in_rack("two", 2), in_rack("one", 1)) == {
        "j": ["b-r1-1", "b-r1-3"],
        "one": ["b-r1-2"],
    }
    assert pins(engine, "two") == []


@pytest.mark.parametrize(
    "change",
    [
        lambda engine: engine.apply(host("b-r1-2", taints=TAINTS)),
        lambda engine: engine.apply(host("b-r1-2", unschedulable=True)),
        lambda engine: engine.apply(
            with_status(host("b-r1-2"), **host("b-r1-2")["status"], conditions=[condition("Ready", "False")])
        ),
        lambda engine: engine.delete("node/b-r1-2"),
    ],
    ids=["tainted", "cordoned", "unready", "deleted"],
)
def test_a_pod_that_waits_for_a_failed_node_is_pinned_to_another(change):
    engine = hall(dict.fromkeys((*R1, "b-r1-3"), 4))
    engine.apply(in_rack("j", 2))
    change(engine)
    assert (places(engine), engine.evicted) == ({"j": ["b-r1-1", "b-r1-3"]}, {})


def test_a_taint_that_the_flavor_tolerates_is_no_failure():
    tolerant = placing_flavor()
    tolerant["spec"]["tolerations"] = [{"key": "broken", "operator": "Exists"}]
    engine = hall(dict.fromkeys((*R1, "b-r1-3"), 4))
    engine.apply(tolerant, in_rack("j", 2))
    assert places(engine, host("b-r1-2", taints=TAINTS)) == {"j": R1}


@pytest.mark.parametrize(("admit", "where"), [(places, "on b-r1-1"), (Engine.apply, "before it had a node")])
def test_a_pod_that_was_admitted_alone_is_not_moved(admit, where):
    engine = hall()
    pod = {"apiVersion": "v1", "kind": "Pod", **template(4)}
    pod["metadata"] |= {"name": "p", "labels": {"kueue.x-k8s.io/queue-name": "q"}}
    admit(engine, pod)
    engine.delete("node/b-r1-1")
    assert (places(engine), victims(engine)) == ({}, {"p": "node/b-r1-1"})
    (loss,) = engine.why("pod/p").happened.losses
    assert loss.text == f"Kueue evicted pod/p {where}, because node/b-r1-1 has failed."


@pytest.mark.parametrize(
    ("first", "expected"), [(4, ("b-r1-3", {"b-r1-4": 2})), (2, ("b-r1-1", {"b-r1-3": 2}))], ids=["both", "one"]
)
def test_the_pod_sets_of_a_failed_node_are_placed_each_on_top_of_the_other(first, expected):
    engine = hall({"b-r1-1": first, **({"b-r1-2": 2} if first == 2 else {})})
    places(engine, job_set("j", head=(1, template(2)), rest=(2, template(1))))
    engine.apply(host("b-r1-3", 2), host("b-r1-4", 2))
    engine.api_server.fail_node(engine.cluster.nodes["b-r1-1" if first == 4 else "b-r1-2"].node)
    assert spread(engine) == expected


def test_a_whole_slice_may_move_to_any_rack_and_stays_whole():
    engine = hall({"b-r1-1": 2, "b-r2-1": 2})
    places(engine, layered(4, (RACK, 2)))
    engine.apply(host("b-r1-2", 1), host("b-r2-2", 1), host("b-r3-1", 3))
    assert drained(engine, "b-r2-1") == {"j": ["b-r1-1"] * 2 + ["b-r3-1"] * 2}
    assert len(engine.evicted) == 2


def test_a_broken_slice_is_mended_in_its_own_rack_with_its_inner_slices_whole():
    engine = hall(dict.fromkeys(TWO_RACKS, 2))
    places(engine, layered(8, (RACK, 4), (HOST, 2)))
    engine.apply(host("b-r1-3", 2), host("b-r2-3", 1), host("b-r2-4", 1), host("b-r2-5", 3))
    assert drained(engine, "b-r2-2") == {"j": sorted([*R1, "b-r2-1", "b-r2-5"] * 2)}
    assert len(engine.evicted) == 2


@pytest.mark.parametrize(("levels", "evicted"), [((RACK, HOST), 1), ((BLOCK, HOST), 2)])
def test_a_job_whose_level_has_left_the_topology_is_evicted_at_a_failure(levels, evicted):
    engine = hall(dict.fromkeys((*R1, "b-r1-3"), 4))
    places(engine, in_rack("j", 2))
    engine.apply(topology(levels))
    drained(engine, "b-r1-2")
    assert len(engine.evicted) == evicted


@pytest.mark.parametrize(
    "change",
    [lambda engine: engine.apply(flavor()), lambda engine: engine.delete("resourceflavor/a")],
    ids=["no Topology", "no flavor"],
)
def test_a_job_whose_flavor_no_longer_places_is_not_evicted_for_a_failed_node(change):
    engine = hall(dict.fromkeys((*R1, "b-r1-3"), 4))
    places(engine, placing_flavor("b"), *queue("z", {"b": 1}), in_rack("j", 2))
    change(engine)
    drained(engine, "b-r1-2")
    assert victims(engine) == {"j-00001": "node/b-r1-2"}


# --- dumps ------------------------------------------------------------------------------------------------------------


def packed(count, values, pods):
    return {"levels": [HOST], "slices": [{"domainCount": count, "valuesPerLevel": [values], "podCounts": pods}]}


def listed(levels, values, count):
    return {"levels": levels, "domains": [{"values": values, "count": count}]}


ROOTS = {"individual": {"prefix": "n", "roots": ["1", "2"], "suffix": ".x"}}
N1, N2 = ((HOST, "n1.x"),), ((HOST, "n2.x"),)


@pytest.mark.parametrize(
    ("assignment", "leaves"),
    [
        (packed(2, ROOTS, {"individual": [3, 1]}), {N1: 3, N2: 1}),
        (packed(1, ROOTS, {"universal": 2}), {N1: 2}),
        (packed(2, {"universal": "n1.x"}, {"universal": 2}), {N1: 4}),
        (packed(None, ROOTS, {"universal": 2}), {}),
        (packed(-1, ROOTS, {"universal": 2}), {}),
        (listed([RACK, HOST], ["r", "n1.x"], 1), {N1: 1}),
        (listed([BLOCK, RACK], ["b", "r"], 1), {((BLOCK, "b"), (RACK, "r")): 1}),
        (listed([RACK, HOST], ["n1.x"], 1), {}),
        (listed([], [], 1), {}),
        *((listed([HOST], ["n1.x"], count), {}) for count in (0, "1", 2**40)),
        (None, {}),
    ],
)
def test_the_leaves_of_an_assignment_in_either_version_and_without_its_damaged_parts(assignment, leaves):
    assert leaves_of(assignment) == leaves


@pytest.mark.parametrize(
    ("fields", "mode", "level", "slices"),
    [
        ({"preferred": RACK}, "preferred", RACK, ()),
        ({"unconstrained": True}, "unconstrained", "", ()),
        (
            {"required": BLOCK, "podSetSliceRequiredTopology": RACK, "podSetSliceSize": 2},
            "required",
            BLOCK,
            ((RACK, 2),),
        ),
        (
            {"podsetSliceRequiredTopologyConstraints": [{"topology": RACK, "size": 4}]},
            "unconstrained",
            "",
            ((RACK, 4),),
        ),
    ],
)
def test_the_request_of_a_dumped_pod_set(fields, mode, level, slices):
    (pod_set,) = WorkloadView({"spec": {"podSets": [{"topologyRequest": fields}]}}).pod_sets
    assert request_in(pod_set.topology_request) == TopologyRequest(mode=mode, level=level, slices=slices)


def assignment_of(workload):
    return workload["status"]["admission"]["podSetAssignments"][0]


def loaded(*manifests, nodes=TWO_RACKS):
    return engine_with(*objects(nodes), *manifests)


@pytest.mark.parametrize(
    ("pod_sets", "fields", "free"),
    [
        (True, {}, 4),
        (False, {"resourceUsage": {GPU: 6}}, 6),
        (False, {"resourceUsage": {GPU: 6}, "count": None}, 6),
        (True, {"flavors": {}}, 12),
        (True, {"flavors": ["a"]}, 12),
    ],
)
def test_a_dumped_assignment_takes_the_requests_of_its_pod_set_or_else_its_usage(pod_sets, fields, free):
    workload = running_job()[0]
    workload["spec"]["podSets"] *= pod_sets
    assignment_of(workload).update(fields)
    engine = loaded(workload, nodes=dict.fromkeys(R1, 6))
    assert len(places(engine, job("probe", "q", 12, minimum=1))["probe"]) == free


@pytest.mark.parametrize(
    ("label", "gpus", "counted"),
    [(None, 4, "once"), (None, 3, "once"), ("main", 3, "once"), ("other", 4, "twice")],
    ids=["equal requests", "the only pod set", "their label", "another label"],
)
def test_dumped_pods_are_matched_with_their_assignment_and_else_take_room_of_their_own(label, gpus, counted):
    workload, manifest, *pods = running_job()
    for pod in pods:
        pod["spec"]["containers"] = template(gpus)["spec"]["containers"]
        pod["metadata"]["labels"] = {"kueue.x-k8s.io/podset": label} if label else {}
    engine = loaded(workload, manifest, *pods, nodes=dict.fromkeys(R1, 9))
    assert len(places(engine, job("probe", "q", 18, minimum=1))["probe"]) == {"once": 10, "twice": 2}[counted]


@pytest.mark.parametrize(("gpus", "free"), [(4, 10), (3, 4)])
def test_among_several_assignments_dumped_pods_are_matched_by_their_requests(gpus, free):
    workload, manifest, *pods = running_job()
    other = {**assignment_of(workload), "name": "other", "topologyAssignment": listed([HOST], ["gone"], 1)}
    workload["status"]["admission"]["podSetAssignments"].insert(0, other)
    for pod in pods:
        pod["spec"]["containers"] = template(gpus)["spec"]["containers"]
    engine = loaded(workload, manifest, *pods, nodes=dict.fromkeys(R1, 9))
    assert len(places(engine, job("probe", "q", 18, minimum=1))["probe"]) == free


def test_the_pods_that_a_dumped_job_has_yet_to_create_get_its_places():
    assert places(loaded(running_job()[0], in_rack("old", 2), nodes={"b-r0-1": 8, **TWO_RACKS})) == {"old": R1}


@pytest.mark.parametrize("first", [0, 1], ids=["with its Workload", "without"])
def test_a_dumped_job_moves_only_the_pod_of_a_drained_node_and_counts_once(first):
    engine = loaded(*running_job()[first:], nodes={"b-r0-1": 4, "b-r1-1": 8, "b-r1-2": 4, "b-r1-3": 12})
    assert drained(engine, "b-r1-2") == {"old": ["b-r1-1", "b-r1-1"]}
    assert list(victims(engine)) == ["old-b-r1-2"]


def test_a_pod_set_of_which_a_dump_has_no_pod_needs_no_replacement():
    workload, *rest = running_job()
    other = {**assignment_of(workload), "name": "other", "topologyAssignment": listed([HOST], ["b-r1-2"], 1)}
    workload["status"]["admission"]["podSetAssignments"].append(other)
    engine = loaded(workload, *rest, nodes={**TWO_RACKS, "b-r1-3": 4})
    assert drained(engine, "b-r1-2") == {"old": ["b-r1-1", "b-r1-3"]}


def test_a_dumped_job_is_evicted_only_for_a_node_that_fails_after_the_dump():
    engine = loaded(*running_job()[:3], host("b-r1-2", unschedulable=True))
    assert (places(engine), engine.evicted) == ({"old": ["b-r1-1"]}, {})
    engine = loaded(*running_job())
    engine.delete("node/b-r1-2")
    assert places(engine) == {"old": R2}


def test_without_its_topology_the_new_pods_of_a_dumped_job_may_go_anywhere():
    engine = engine_with(
        *(host(name) for name in (*R1, "b-r2-1")), dumped(placing_flavor()), *queue("q", 100), *running_job()
    )
    assert drained(engine, "b-r1-2") == {"old": ["b-r1-1", "b-r2-1"]}


def test_a_job_without_its_workload_gets_no_assignment_if_a_pod_is_outside_the_flavor():
    _, *running = running_job()
    engine = loaded(*running, host("b-r1-2", pool="b"), nodes={"b-r1-1": 4})
    engine.finish("pod/old-b-r1-1")
    assert places(engine, in_rack("j", 1))["j"] == ["b-r1-1"]


@pytest.mark.parametrize(
    ("active", "reason"),
    [
        (condition("Active"), None),
        (
            condition("Active", "False", reason="TopologyNotFound"),
            "ClusterQueue q is inactive: the input has no Topology hall",
        ),
    ],
)
@pytest.mark.parametrize("form", [dict, dumped], ids=["a written flavor", "a dumped flavor"])
def test_the_status_of_a_dumped_queue_tells_whether_its_topology_exists(active, reason, form):
    (cluster_queue, local), engine = queue("q", 100), engine_with()
    places(
        engine,
        host("b-r1-1"),
        form(placing_flavor()),
        with_status(cluster_queue, conditions=[active]),
        local,
        in_rack("j", 1),
    )
    assert reasons(engine).get("j") == reason


@pytest.mark.parametrize(("manifest", "is_warned"), [(in_rack("j", 1), True), (job("j", "q"), False)])
def test_a_flavor_that_a_dump_lacks_may_have_a_topology_for_the_jobs_that_ask(manifest, is_warned):
    engine = engine_with()
    assert places(engine, host("b-r1-1"), *map(dumped, queue("q", 100)), manifest) == {"j": ["b-r1-1"]}
    warning = "the input has no Topology for the jobs that ask for one, so quota alone decides in flavor a"
    assert engine.warnings == [warning] * is_warned


def test_a_dumped_role_finds_its_assignment_by_its_name():
    workload, *_ = running_job()
    pod_set, given = workload["spec"]["podSets"][0], assignment_of(workload)
    workload["metadata"]["ownerReferences"][0] |= {"apiVersion": "kubeflow.org/v1", "kind": "PyTorchJob", "name": "t"}
    workload["spec"]["podSets"] = [{**pod_set, "name": name, "count": 1} for name in ("worker", "master")]
    workload["status"]["admission"]["podSetAssignments"] = [
        {**given, "name": name, "count": 1, "topologyAssignment": listed([HOST], [node], 1)}
        for name, node in (("worker", "b-r1-1"), ("master", "b-r2-2"))
    ]
    engine = loaded(workload, pytorch(template(4), template(4)))
    places(engine)
    assert engine.bindings == {"default/t-worker-0": "b-r1-1", "default/t-master-0": "b-r2-2"}


def test_a_job_without_its_workload_may_have_a_pod_that_still_waits():
    _, manifest, running, waiting = running_job()
    del waiting["spec"]["nodeName"]
    assert places(loaded(manifest, running, {**waiting, "status": {"phase": "Pending"}})) == {"old": R1}
