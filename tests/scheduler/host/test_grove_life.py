"""A set under the stand-in for KAI: its priority, its victims, its lost pods and its end."""

import json

import pytest

from gangsched import replay_trace
from gangsched_framework.errors import InputError
from tests.grove_manifests import (
    BINDING,
    KAI,
    RACK,
    bound,
    clique,
    clique_set,
    component,
    from_server,
    graph,
    group,
    loaded,
    nodes,
    pod,
    priority_class,
    ran,
    scaled_set,
    warned,
)
from tests.scheduler.cli.command import gangsched_json
from tests.scheduler.host.test_grove_host import COPIES


def service(name, class_name="", **options):
    return clique_set(clique("w", 2), name=name, **({"priorityClassName": class_name} if class_name else {}), **options)


def replayed(tmp_path, *events, **options):
    """The replay of (time, verb, body), and its warnings."""
    lines = [{"gangsched_trace": 1}, *({"t": time, verb: body} for time, verb, body in events)]
    (file := tmp_path / "trace.jsonl").write_text("\n".join(map(json.dumps, lines)))
    notes = []
    return replay_trace(file, on_note=notes.append, **options), " ".join(map(str, notes))


# --- priorities -------------------------------------------------------------------------------------------------------

CLASSES = [priority_class(f"p{value}", value) for value in (40, 50, 51, 99, 100, 125)]


@pytest.mark.parametrize(
    ("old", "new", "new_queue", "reason"),
    [
        ("p99", "p125", "team", ""),
        ("p100", "p125", "team", "no pod of priority 100 or more"),
        ("", "p40", "team", "no running pod has a priority below 40"),
        ("", "p50", "team", "no running pod has a priority below 50"),
        ("", "p51", "team", ""),
        ("p40", "absent", "team", ""),
        ("p50", "p125", "other", "only within the job's own queue"),
        ("build-preemptible", "inference", "team", ""),
        ("build", "inference", "team", "no pod of priority 100 or more"),
    ],
)
def test_the_stand_in_evicts_what_kai_does(old, new, new_queue, reason):
    engine = ran(*nodes(2), *CLASSES, service("old", old))
    engine.apply(service("new", new, queue=new_queue))
    engine.run()
    assert bound(engine) == {"old-0-w" if reason else "new-0-w": 2}
    assert reason in engine.why("pcs/new").text(width=1000)


@pytest.mark.parametrize(("class_name", "is_evicted"), [("", False), ("p50", True)])
def test_the_default_priority_evicts_no_pod_of_another_workload(class_name, is_evicted):
    engine = ran(*nodes(2), *CLASSES, pod("plain", 8, nodeName="a0"), service("new", class_name))
    assert bool(engine.evicted) == is_evicted
    assert ("KAI evicts only its own" in str(engine.why("pcs/new").not_modelled)) == is_evicted


def test_an_eviction_among_sets_needs_no_caveat_on_other_schedulers():
    engine = ran(*nodes(2), *CLASSES, service("old"))
    engine.apply(service("new", "p99"))
    engine.run()
    assert (bool(engine.evicted), warned(engine, "another scheduler")) == (True, False)


@pytest.mark.parametrize(("class_name", "is_said"), [("p40", True), ("", False), ("p51", False)])
def test_a_pod_that_waits_behind_the_priority_of_a_set_is_told_so(class_name, is_said, tmp_path):
    cluster, plain = [*nodes(2), *CLASSES, service("s")], pod("plain", 8, priorityClassName=class_name)
    engine = ran(*cluster)
    assert ("usually 0" in engine.whatif(add=plain).text(width=1000)) == is_said
    engine.apply(plain)
    assert ("usually 0" in str(engine.why("pod/plain").not_modelled)) == is_said
    assert ("usually 0" in replayed(tmp_path, (0, "add", cluster), (5, "add", plain))[1]) == is_said


def test_a_set_preempts_by_its_own_class_although_the_default_one_never_does():
    usual = {**priority_class("usual", 7), "globalDefault": True, "preemptionPolicy": "Never"}
    engine = ran(*nodes(2), usual, service("old"))
    engine.apply(service("new", "inference"))
    engine.run()
    assert bound(engine) == {"new-0-w": 2}


def test_a_plain_pod_of_another_kai_queue_is_spared():
    other = pod("other", 8, nodeName="a0", schedulerName=KAI)
    other["metadata"]["labels"] = {"kai.scheduler/queue": "other"}
    assert not ran(*nodes(2), other, service("new", "inference")).evicted


@pytest.mark.parametrize(
    ("class_name", "default", "priority", "is_warned"),
    [
        ("", None, 50, False),
        ("", 7, 7, False),
        ("absent", None, 50, True),
        ("absent", 7, 7, True),
        ("inference", 7, 125, True),
    ],
)
def test_the_priority_without_a_class(class_name, default, priority, is_warned):
    classes = [] if default is None else [{**priority_class("usual", default), "globalDefault": True}]
    engine = loaded(*classes, service("s", class_name))
    assert {each.priority for each in (*engine.cluster.pods.values(), *engine.cluster.groups.values())} == {priority}
    assert warned(engine, f"PriorityClass {class_name} is not in the input", "evictions may differ") == is_warned


def priorities(engine):
    return {each.priority for each in (*engine.cluster.pods.values(), *engine.cluster.groups.values())}


@pytest.mark.parametrize(
    ("options", "at_start"), [({"priorityClassName": "late"}, 50), ({}, 50), ({"scheduler": "default-scheduler"}, 0)]
)
def test_a_set_keeps_its_priority_until_it_names_another_class(options, at_start):
    engine = ran(*nodes(3), *CLASSES, scaled_set(2, **options), operator_gangs="always")
    started = {pod.uid for pod in engine.cluster.pods.values()}
    late = {**priority_class("late", 70), "globalDefault": True, "preemptionPolicy": "Never"}
    engine.apply(late, scaled_set(3, **options), *nodes(0, 3))
    engine.run()
    assert (len(engine.bindings), priorities(engine)) == (7, {at_start})
    assert started < {pod.uid for pod in engine.cluster.pods.values()}
    engine.apply(scaled_set(3, **options | {"priorityClassName": "p99"}))
    engine.run()
    assert (len(engine.bindings), priorities(engine)) == (7, {99})


def test_a_set_that_moves_to_kai_gets_the_priority_of_kai():
    engine = ran(*nodes(2), service("s", scheduler="default-scheduler"), operator_gangs="always")
    engine.apply(service("s"))
    assert priorities(engine) == {50}


def test_only_a_tree_for_kai_may_name_a_missing_class():
    assert bound(ran(*nodes(1), clique_set(clique("w", priorityClassName="absent")))) == {"s-0-w": 1}
    with pytest.raises(InputError, match=r"template\.priorityClassName"):
        loaded(service("s", "absent", scheduler="volcano"))


# --- lost pods --------------------------------------------------------------------------------------------------------


def drained(manifest, *racks, **options):
    engine = ran(*nodes(*racks), BINDING, manifest, **options)
    engine.apply(*nodes(0, 3))
    engine.drain("a1")
    return engine


def used(engine):
    return sorted(each.node_name for each in engine.cluster.pods.values() if each.node_name)


@pytest.mark.quick(only=["<lambda>0"])
@pytest.mark.parametrize("copy", COPIES)
def test_a_gang_below_its_minimum_restarts_after_60_s(copy, tmp_path):
    engine = copy(drained(clique_set(clique("w", 2), level="rack"), 2), tmp_path)
    engine.advance(59)
    assert used(engine) == ["a0"]
    engine.run()
    assert used(engine) == ["b0", "b1"]


@pytest.mark.parametrize(
    ("manifest", "options"),
    [
        (clique_set(clique("w", 2, minimum=1), level="rack"), {}),
        (clique_set(clique("w", 2), level="rack", scheduler=""), {"operator_gangs": "always"}),
    ],
)
def test_a_gang_stays_without_a_spare_pod_or_under_another_scheduler(manifest, options):
    engine = drained(manifest, 2, **options)
    engine.advance(120)
    engine.run()
    assert used(engine) == ["a0"]


def test_scaled_gangs_outlive_their_base_gang():
    engine = ran(*nodes(4), scaled_set(2))
    engine.drain(engine.bindings["default/s-0-unit-0-work-0"])
    engine.run()
    assert bound(engine) == {"s-0-unit-1-work": 2}


@pytest.mark.parametrize(("level", "is_said"), [("rack", True), ("", False)])
def test_whatif_says_that_kai_may_leave_the_domain(level, is_said):
    engine = ran(*nodes(3), BINDING, clique_set(clique("ldr"), clique("wkr"), level=level))
    text = engine.whatif(drain=engine.bindings["default/s-0-wkr-0"]).text(width=1000)
    assert ("outside its group's domain" in text) == is_said


# --- a set's life in a trace ------------------------------------------------------------------------------------------


@pytest.mark.parametrize("scheduler", [KAI, "volcano"])
def test_scaled_gangs_end_with_the_duration_of_their_base(scheduler, tmp_path):
    manifest = scaled_set(4, scheduler=scheduler)
    manifest["metadata"]["annotations"] = {"gangsched.dev/duration": "100s"}
    replay, _ = replayed(tmp_path, (0, "add", [*nodes(2), manifest]), (50, "add", nodes(0, 2)))
    started = [each for each in replay.pods if each["bound"] is not None]
    assert len(started) == 5
    assert len({each["finished"] for each in started}) == 1


def test_a_base_gang_ends_only_the_scaled_gangs_of_its_own_replica(tmp_path):
    manifest = scaled_set(2, replicas=2)
    manifest["metadata"]["annotations"] = {"gangsched.dev/duration": "100s"}
    replay, _ = replayed(tmp_path, (0, "add", [*nodes(2), manifest]), (50, "add", nodes(0, 6)), retry="on-release")
    ends = {(each["pod"].removeprefix("default/")[:3], each["finished"]) for each in replay.pods}
    assert ends == {("s-0", 100), ("s-1", 150)}


@pytest.mark.parametrize(
    ("api", "kind", "advice"),
    [
        ("grove.io/v1alpha1", "PodCliqueScalingGroup", "in its PodCliqueSet"),
        ("nvidia.com/v1alpha1", "DynamoGraphDeploymentScalingAdapter", "in its DynamoGraphDeployment"),
        ("autoscaling/v1", "Scale", "the workload itself"),
    ],
)
def test_scaling_through_another_object_is_warned_of(api, kind, advice, tmp_path):
    scale = {"apiVersion": api, "kind": kind, "metadata": {"name": "s-0-unit"}, "spec": {"replicas": 3}}
    _, notes = replayed(tmp_path, (0, "add", [*nodes(6), scaled_set(1)]), (5, "update", scale))
    assert f"scaling through a {kind} is not followed" in notes
    assert advice in notes
    assert not warned(loaded(from_server(scale)), "scaling")


@pytest.mark.parametrize(("time", "is_found"), [(0, True), (1, False)])
def test_a_binding_counts_for_a_set_of_the_same_instant(time, is_found, tmp_path):
    events = (0, "add", service("s", level="rack")), (0, "add", nodes(1, 1)), (time, "add", BINDING)
    replay, notes = replayed(tmp_path, *events)
    assert (not replay.bindings, "is not in the input" not in notes) == (is_found, is_found)


def test_a_binding_that_is_deleted_and_added_in_one_instant_keeps_that_order(tmp_path):
    first = (0, "add", [BINDING, *nodes(1, 1), service("s", level="rack")]), (0, "delete", BINDING), (0, "add", BINDING)
    replay, _ = replayed(tmp_path, *first, (1, "add", service("t", level="rack")))
    assert not replay.bindings


# --- what Grove refuses, and what is only said ------------------------------------------------------------------------


def with_unknown_predecessor(startup):
    manifest = scaled_set(1, cliqueStartupType=f"CliqueStartupType{startup}")
    manifest["spec"]["template"]["cliques"][1]["spec"]["startsAfter"] = ["absent"]
    return manifest


def test_an_unknown_predecessor_is_refused_where_grove_reads_it(tmp_path):
    with pytest.raises(InputError, match=r"cliques\[1\].spec.startsAfter"):
        loaded(with_unknown_predecessor("Explicit"))
    assert len(ran(*nodes(2), with_unknown_predecessor("AnyOrder")).bindings) == 3
    replay, notes = replayed(tmp_path, (0, "add", [*nodes(2), with_unknown_predecessor("Explicit")]))
    assert (len(replay.bindings), "startsAfter" in notes) == (3, True)


@pytest.mark.parametrize(("gangs", "is_warned"), [("auto", True), ("never", False)])
def test_a_component_without_replicas_is_warned_of(gangs, is_warned):
    engine = loaded(graph(component("front", 0), component("work", replicas=0)), operator_gangs=gangs)
    assert warned(engine, "spec.components[1].replicas", "KAI evicts") == is_warned


@pytest.mark.parametrize(
    ("replicas", "count", "field"), [(2, 200_000, "multinode.nodeCount"), (200_000, 2, "replicas")]
)
def test_too_many_pods_blame_the_larger_count(replicas, count, field):
    with pytest.raises(InputError, match=rf"components\[0\].{field}"):
        loaded(graph(component("work", replicas=replicas, multinode={"nodeCount": count})))


# --- sizing -----------------------------------------------------------------------------------------------------------


def saved(tmp_path, *objects):
    (file := tmp_path / "input.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    return str(file)


def test_fit_needs_only_a_shape(tmp_path):
    assert gangsched_json("whatif", "--nodes", "5x8gpu", "--fit", saved(tmp_path, service("s")))["fit"]["copies"] == 2


@pytest.mark.quick(only=["2-counts1"])
@pytest.mark.parametrize(("have", "counts"), [(1, [1, 5]), (2, [4]), (4, [2])])
def test_one_remedy_starts_all_gangs(have, counts):
    engine = loaded(*nodes(have), scaled_set(3))
    remedies = [each for each in engine.why("pcs/s").remedies if each.kind == "add-nodes"]
    assert [each.count for each in remedies] == counts
    remedies[-1].apply(engine)
    engine.run()
    assert len(engine.bindings) == 7


def test_gangs_that_need_different_nodes_get_a_pair():
    cliques = [clique(name, nodeSelector={RACK: name}) for name in "ab"]
    engine = loaded(*nodes(1, 1), clique_set(*cliques, groups=[group(f"in-{name}", [name], 3) for name in "ab"]))
    (remedy,) = (each for each in engine.why("pcs/s").remedies if "all 4 waiting gangs" in each.text)
    remedy.apply(engine)
    engine.run()
    assert (len(engine.bindings), len(engine.cluster.nodes)) == (6, 6)
