"""An ordinary mistake in a user's plugin corrupts nothing, and no plugin is idle or displaced in silence."""

import json
from dataclasses import asdict, make_dataclass

import numpy as np
import pytest
import yaml

from gangsched import Engine, PluginError, replay_trace
from gangsched_framework.api import (
    GPU,
    Action,
    ClusterEvent,
    ClusterEventWithHint,
    LowerPriorityPreemption,
    Node,
    Placement,
    Pod,
    PodGroupPostFilterResult,
    Preemption,
    PriorityClass,
    Resource,
    Resources,
    skip,
    unresolvable,
    unschedulable,
)
from gangsched_framework.state.watched import MirroredPods, WatchedPods
from gangsched_framework.testing import (
    check_declarations,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_pods,
)
from tests.plugins import ported

both_paths = pytest.mark.parametrize("accelerators", [True, False])


class Base:
    def __init__(self, args, handle):
        self.handle = handle


def plugin(base=Base, name="Mine", **methods):
    return type(name, (base,), methods)


def node(name):
    return make_node(name).capacity(gpu=8, pods=110).label("rack", name[0]).obj()


def gang(size=2, topology="", parent="", priority=0):
    group = make_pod_group("g").min_count(size).priority(priority)
    group = group.topology(topology) if topology else group
    pods = make_pods(size, "g").requests(gpu=8).label("app", "x").priority(priority).in_group("g").obj()
    return [(group.parent(parent) if parent else group).obj(), *pods]


def run(plugins, *objects, nodes="a1 b1 b2", **options):
    engine = Engine(plugins=plugins, on_warning=lambda _: None, **options)
    engine.apply(*map(node, nodes.split()), *objects)
    engine.run()
    engine.core._check()
    return engine


def nodes_of(engine):
    return " ".join(sorted(engine.bindings.values()))


def only_warning(engine):
    (text,) = engine.warnings
    return text


# --- side effects ---------------------------------------------------------------------------------------------------


def empties_the_nodes(snapshot):
    for info in snapshot.all_nodes:
        for pod in list(info.pods.values()):
            snapshot.remove(pod, info.name)


OLD = make_pod("old").requests(gpu=8).node("a1").obj()
ANSWERS = {
    "pre_filter": (None, None),
    "filter": None,
    "score": 0,
    "generate_placements": ((), skip()),
    "placement_feasible": None,
    "pod_group_post_filter": (None, unschedulable("no")),
}
MISTAKES = {
    "no rollback": empties_the_nodes,
    "commit": lambda snapshot: (empties_the_nodes(snapshot), snapshot.commit()),
    "enter": lambda snapshot: snapshot.enter(Placement("first", (0,))),
}


@both_paths
@pytest.mark.parametrize("method", ANSWERS)
@pytest.mark.parametrize("mistake", MISTAKES)
def test_what_a_call_leaves_in_the_snapshot_is_undone(mistake, method, accelerators):
    def call(self, *_):
        MISTAKES[mistake](self.handle.snapshot)
        return ANSWERS[method]

    engine = run([plugin(**{method: call})], OLD, gang(3), accelerators=accelerators)
    assert not engine.bindings
    assert only_warning(engine).startswith(f'plugin "Mine": {method} ')


def test_a_rollback_stops_at_the_engines_own_steps():
    engine = run([plugin(placement_feasible=lambda self, *_: self.handle.snapshot.rollback(0))], gang(3))
    assert nodes_of(engine) == "a1 b1 b2"
    assert "the engine's own changes" in only_warning(engine)


def test_a_plugin_that_rolls_back_gets_no_warning():
    def tries(self, *_):
        mark = self.handle.snapshot.mark()
        empties_the_nodes(self.handle.snapshot)
        self.handle.snapshot.rollback(mark)

    engine = run([plugin(filter=tries)], OLD, gang())
    assert (nodes_of(engine), engine.warnings) == ("b1 b2", [])


@both_paths
@pytest.mark.parametrize("change", ["reverse", "pop", "clear"])
@pytest.mark.parametrize("source", ["argument", "nodes", "all_nodes"])
@pytest.mark.parametrize("method", ["pre_filter", "pre_score"])
def test_a_plugin_may_change_a_list_of_nodes(method, source, change, accelerators):
    def call(self, state, pod, nodes):
        getattr(getattr(self.handle.snapshot, source, nodes), change)()
        assert [each.name for each in self.handle.snapshot.all_nodes] == ["a1", "b1", "b2"]
        return ANSWERS.get(method)

    mine = plugin(**{method: call}, score=lambda self, state, pod, info: 100 * (info.name == "b2"))
    assert nodes_of(run([mine], gang(1), accelerators=accelerators)) == "b2"


def test_the_copy_of_the_nodes_follows_an_update():
    seen = []
    engine = run(
        [plugin(filter=lambda self, *_: seen.append(self.handle.snapshot.all_nodes[0].labels["rack"]))], gang(1)
    )
    engine.apply(make_node("a1").capacity(gpu=8, pods=110).label("rack", "z").obj(), make_pod("p").obj())
    engine.run()
    assert (seen[0], seen[-1]) == ("a", "z")


def test_a_post_filter_cannot_lose_the_pods_of_a_tree():
    mine = plugin(
        pod_group_post_filter=lambda self, state, root, _: (root.leaves[root.key].clear(), unschedulable("no"))
    )
    assert nodes_of(run([mine], OLD, gang(3, priority=5))) == "a1 b1 b2"


@both_paths
@pytest.mark.parametrize(
    ("change", "what"),
    [
        (lambda pod, info: info.labels.update(seen="yes"), "labels"),
        (lambda pod, info: pod.labels.update(seen="yes"), "labels"),
        (lambda pod, info: pod.incoming.requested.scalars.clear(), "resources"),
        (lambda pod, info: info.allocatable.scalars.update({GPU: 99}), "resources"),
    ],
)
def test_an_object_that_is_changed_in_place(change, what, accelerators):
    engine = run([plugin(filter=lambda self, state, pod, info: change(pod, info))], gang(3), accelerators=accelerators)
    assert [each.free.get(GPU) for each in engine.cluster.nodes.values()] == [0, 0, 0]
    assert f"filter changed an object's {what} in place" in only_warning(engine)


@both_paths
@pytest.mark.parametrize("is_loaded", [False, True])
@pytest.mark.parametrize("method", ["filter", "placement_feasible"])
@pytest.mark.parametrize(
    "change",
    [
        lambda handle: [pod.incoming.requested.scalars.pop(GPU, 0) for pod in handle.lister(Pod).all()],
        lambda handle: handle.snapshot.node("b2").node.allocatable.scalars.update({GPU: 99}),
    ],
    ids=["requests", "capacity"],
)
def test_resources_are_restored_however_the_plugin_finds_them(change, method, is_loaded, accelerators, tmp_path):
    def call(self, *_):
        change(self.handle)
        self.handle.snapshot.node("a1").free(GPU)

    plugins = [plugin(**{method: call}, stateless=True)]
    engine = Engine(plugins=plugins, accelerators=accelerators, on_warning=lambda _: None)
    engine.apply(*map(node, ("a1", "b1", "b2")), gang(4))
    if is_loaded:
        engine.save(tmp_path / "saved")
        engine = Engine.load(tmp_path / "saved", plugins=plugins)
    engine.run()
    engine.core._check()
    assert not engine.bindings
    assert f"{method} changed an object's resources in place" in only_warning(engine)


def test_resources_are_restored_after_many_correct_calls():
    def pre_enqueue(self, pod):
        if pod.group_key:
            del pod.incoming.requested.scalars[GPU]

    assert len(run([plugin(pre_enqueue=pre_enqueue)], make_pods(60).obj(), gang(4)).bindings) == 60


@pytest.mark.parametrize(("step", "name", "text"), [("assume", "a1", "already on a1"), ("remove", "b1", "not on b1")])
def test_an_impossible_step_names_the_plugin_and_its_line(step, name, text):
    mine = plugin(filter=lambda self, *_: getattr(self.handle.snapshot, step)(OLD, name), __module__=__name__)
    with pytest.raises(PluginError, match=rf"plugin Mine: filter .* {text} \(.*test_plugin_mistakes.py:"):
        run([mine], OLD, gang())


@pytest.mark.parametrize("dump", [yaml.safe_dump, yaml.dump])
def test_guarded_mappings_are_plain_in_yaml(dump):
    texts = set()
    run([plugin(filter=lambda _, state, pod, on: texts.add(dump([on.node.allocatable.scalars, on.pods])))], gang(1))
    assert texts == {"- nvidia.com/gpu: 8\n- {}\n"}


@pytest.mark.parametrize("columns", [["gpu", "cpu"], np.array(["gpu", "cpu"])], ids=["list", "array"])
def test_data_under_the_name_of_a_method_is_not_called(columns):
    engine = run([plugin(filter=lambda *_: None, columns=columns)], gang(1))
    assert len(engine.bindings) == 1


def test_new_resources_share_no_amounts():
    assert Resources().scalars is not Resources().scalars


@pytest.mark.parametrize("of_node", [True, False])
@pytest.mark.parametrize("change", [lambda pods: pods.clear(), lambda pods: pods.update(x=OLD)], ids=["clear", "add"])
def test_a_plugin_changes_only_a_copy_of_the_pods(change, of_node):
    def generate(self, state, group, parent):
        def read():
            return self.handle.snapshot.node("a1").pods if of_node else self.handle.forest.pods(group.key)

        pods, before = read(), read().copy()
        change(pods)
        assert read() == before != pods
        return (), skip()

    engine = run([plugin(generate_placements=generate)], OLD, gang())
    assert nodes_of(engine) == "b1 b2"
    assert "changed the pods of a node or a group in place" in only_warning(engine)


def test_a_call_that_adds_a_pod_and_takes_it_out_again_only_gets_a_warning():
    def judge(self, state, pod, on):
        on.pods["trial"] = pod
        del (own := on.pods)["trial"]
        assert on.pods.pop("trial", pod) is pod
        with pytest.raises(KeyError):
            del own["trial"]

    engine = run([plugin(filter=judge)], OLD, gang())
    assert nodes_of(engine) == "b1 b2"
    assert "changed the pods of a node or a group in place" in only_warning(engine)


def test_the_plugins_copy_stays_right_after_any_change_by_the_engine():
    pods = MirroredPods(a=OLD, b=OLD)
    changed = pods.for_plugins()
    assert pods.pop("absent", None) is None
    changed["c"] = OLD
    pods.pop("a")
    assert (list(changed), list(pods.for_plugins())) == (["a", "b", "c"], ["b"])
    pods.clear()
    assert pods.for_plugins() == {}


@pytest.mark.parametrize("kind", [MirroredPods, WatchedPods])
def test_a_checkpoint_keeps_guarded_pods_as_a_plain_dict(kind, tmp_path):
    restored = []
    mine = plugin(
        filter=lambda *_: None,
        export_state=lambda self: {"pods": kind(old=OLD)},
        restore_state=lambda self, state: restored.append(state["pods"]),
    )
    run([mine]).save(tmp_path / "saved.json")
    Engine.load(tmp_path / "saved.json", plugins=[mine])
    assert (type(restored[-1]), restored[-1]["old"].name) == (dict, "old")


def test_guarded_pods_are_a_dict_to_other_libraries():
    seen, Row = set(), make_dataclass("Row", ["pods"])

    def judge(self, state, pod, on):
        pods = self.handle.snapshot.node("a1").pods
        seen.update(json.dumps(each, default=lambda pod: pod.name) for each in (pods, asdict(Row(pods))["pods"]))
        seen.add(json.dumps(pods.fromkeys(pods, "old")))

    engine = run([plugin(filter=judge)], OLD, gang())
    assert (seen, engine.warnings) == ({'{"default/old": "old"}'}, [])


@pytest.mark.parametrize("of_node", [True, False])
def test_pods_that_a_plugin_keeps_follow_the_engine_until_it_changes_them(of_node):
    kept = []

    def judge(self, state, pod, on):
        kept.append(on.pods if of_node else self.handle.forest.pods(pod.group_key))

    def add(name):
        engine.apply(make_pod(name).in_group("g").obj())
        engine.run()

    engine = run([plugin(filter=judge)], gang(1), nodes="a1")
    add("second")
    engine.delete(engine.cluster.pods["default/g-0"])
    assert [pod.name for pod in kept[0].values()] == ["second"]
    kept[0].clear()
    add("third")
    assert (kept[0], [pod.name for pod in kept[-1].values()]) == ({}, ["second", "third"])


# --- placements -----------------------------------------------------------------------------------------------------


def test_placements_that_come_with_skip():
    engine = run([plugin(generate_placements=lambda *_: ([Placement("b", ["b1", "b2"])], skip()))], gang())
    assert "placements with skip(), so they are ignored" in only_warning(engine)


def proposing(*rows):
    def generate(self, state, group, parent):
        return ([Placement("mine", each) for each in rows], None) if group.is_leaf else (None, skip())

    return plugin(generate_placements=generate)


@both_paths
@pytest.mark.parametrize("rows", [("b2", "b1"), (2, 1, 2), {1, 2}, np.array([2, 1])], ids=str)
def test_the_nodes_of_a_placement_may_come_in_any_form(rows, accelerators):
    engine = run([proposing((), rows)], gang(topology="rack"), accelerators=accelerators)
    assert (nodes_of(engine), engine.warnings) == ("b1 b2", [])


@pytest.mark.parametrize("rows", [("c1",), (3,), (-1,), (True, False), "a1", 1, (0.5,)], ids=str)
def test_a_placement_with_an_unknown_node_names_its_plugin(rows):
    with pytest.raises(PluginError, match="plugin Mine: generate_placements gave a Placement"):
        run([proposing(rows)], gang())


@pytest.mark.parametrize(("rows", "count"), [((0, 1, 2), 1), (None, 0)])
def test_a_child_stays_in_its_parents_placement(rows, count):
    engine = run([proposing(rows)], make_composite_pod_group("root").topology("rack").obj(), gang(parent="root"))
    assert nodes_of(engine) == "b1 b2"
    assert ["outside the parent's placement" in text for text in engine.warnings] == [True] * count


@pytest.mark.parametrize("answer", [lambda parent: ((parent,), None), lambda _: ((), skip())])
def test_a_group_that_is_passed_on_keeps_its_topology(answer):
    engine = run([plugin(generate_placements=lambda self, state, group, parent: answer(parent))], gang(topology="rack"))
    assert (nodes_of(engine), engine.warnings) == ("b1 b2", [])


@both_paths
def test_placements_cannot_break_a_topology_constraint(accelerators):
    def placed(rows, *running):
        engine = run([proposing(rows)], gang(topology="rack"), *running, accelerators=accelerators)
        return nodes_of(engine)

    assert placed((0, 1)) == ""  # it has one node of each rack
    assert placed((0, 1, 2)) == "b1 b2"
    assert placed((1, 2), make_pod("first").in_group("g").node("a1").obj()) == ""  # the gang runs in rack a


def test_a_second_generator_gets_the_groups_that_the_first_skips():
    engine = run([plugin(name="First", generate_placements=lambda *_: ((), skip())), proposing((1, 2))], gang())
    assert (nodes_of(engine), engine.warnings) == ("b1 b2", [])


def test_a_slow_replay_names_the_declaration():
    def notes(**declared):
        found, rows = [], [{"submit": 0, "duration": 1500, "gpus": 8}] * 2
        replay_trace(
            rows, "1x8gpu", plugins=[plugin(placement_feasible=lambda *_: None, **declared)], on_note=found.append
        )
        return " ".join(found)

    assert "Add keeps_to_placement = True to the class Mine" in notes()
    assert "slower" not in notes(keeps_to_placement=True)


# --- events ---------------------------------------------------------------------------------------------------------


def registering(*event):
    return plugin(
        filter=lambda self, state, pod, info: None if info.name == "c1" or info.pods else unresolvable("no"),
        events_to_register=lambda self: [ClusterEventWithHint(ClusterEvent(*event))],
    )


@pytest.mark.parametrize(("resource", "added"), [(Node, node("c1")), ("Node", node("c1")), (Pod, OLD)])
def test_an_event_may_name_a_class(resource, added):
    engine = run([registering(resource, Action.ADD)], make_pod("p").obj())
    engine.apply(added)
    engine.run_until(engine.now + 20 * 10**9)
    assert (len(engine.bindings), engine.warnings) == (1, [])


@pytest.mark.parametrize(
    "event",
    [
        (PriorityClass, Action.ADD),
        (Action.ADD, Resource.NODE),
        (Resource.NODE, "Add"),
        (Resource.NODE, Action.ADD & Action.DELETE),
        (Resource.NODE, Action.UPDATE_POD_LABEL),
        (Resource.POD_GROUP, Action.UPDATE_POD_LABEL),
    ],
)
def test_an_event_that_is_never_sent(event):
    assert "which is never sent" in only_warning(run([registering(*event)]))


# --- preemption -----------------------------------------------------------------------------------------------------

both_points = pytest.mark.parametrize(
    "job", [gang(1, priority=5), make_pod("p").requests(gpu=8).priority(5).obj()], ids=["gang", "pod"]
)


@both_points
def test_toleration_by_name_takes_the_place_of_default_preemption(job):
    prefix = "preemption-toleration.scheduling.x-k8s.io/"
    notes = {f"{prefix}minimum-preemptable-priority": "100", f"{prefix}toleration-seconds": "-1"}
    safe = ported.manifest("scheduling.k8s.io/v1", "PriorityClass", "safe", {"annotations": notes}, value=1)
    engine = run(
        ["PreemptionToleration"], safe, ported.pod("old", 8, on="a1", priorityClassName="safe"), job, nodes="a1"
    )
    assert (engine.evicted, engine.warnings) == ({}, [])
    assert list(run(["PreemptionToleration"], OLD, job, nodes="a1").evicted) == ["default/old"]


def test_a_rule_that_only_spares_pods_is_idle_beside_default_preemption():
    config = ported.config({"multiPoint": {"enabled": ported.named("PreemptionToleration")}})
    assert "protects no pod" in only_warning(run([], config=config))
    spares_all = plugin(LowerPriorityPreemption, victims=lambda *_: ())
    assert "protects no pod" in only_warning(run([spares_all, "DefaultPreemption"]))
    assert run([spares_all]).warnings == []


@both_points
def test_default_preemption_does_not_overrule_a_rule_in_silence(job):
    mine = plugin(Preemption, victims=lambda *_: ())
    assert "DefaultPreemption then evicted" in only_warning(run([mine], OLD, job, nodes="a1"))
    assert run([mine], OLD, job).warnings == []


@both_points
def test_a_preemption_works_without_the_base_constructor(job):
    engine = run([plugin(Preemption, __init__=lambda self, args, handle: None)], OLD, job, nodes="a1")
    assert (nodes_of(engine), engine.warnings) == ("a1", [])


@pytest.mark.parametrize(("nominations", "text"), [({"g-0": "a1"}, "pod.key"), ({"default/g-0": "z"}, "not exist")])
def test_a_nomination_without_effect(nominations, text):
    mine = plugin(pod_group_post_filter=lambda *_: (PodGroupPostFilterResult(nominations, (OLD,)), None))
    assert text in only_warning(run([mine], OLD, gang(3)))


# --- idle methods ---------------------------------------------------------------------------------------------------


def nothing(*_):
    return None


def held(handle):
    return sum(handle.accounts.tenants["default"].allocated)


@pytest.mark.parametrize(
    ("mine", "text"),
    [
        (plugin(Preemption, victim=nothing), 'did you mean "victims"'),
        (plugin(filter=nothing, generate_placement=nothing), 'did you mean "generate_placements"'),
        (plugin(object, filter=nothing, events_to_registers=nothing)(), 'did you mean "events_to_register"'),
        (plugin(permit=nothing, fitler=nothing), 'did you mean "filter"'),
        (plugin(placement_feasible=nothing, keeps_to_placements=True), "keeps_to_placements is never read"),
        (plugin(sort_key=nothing, job_key=lambda *_: ()), "sort_key is never called"),
        (plugin(stateless=True, score=lambda self, *_: self.handle.clock.time), "remove stateless"),
    ],
)
def test_a_member_that_does_less_than_its_author_expects(mine, text):
    assert text in only_warning(run([mine], gang(priority=1), make_pod("p").obj()))


@pytest.mark.parametrize(
    "mine",
    [
        plugin(filter=lambda self, *_: self.scores(), scores=nothing),
        plugin(filter=nothing, filters=nothing),
        plugin(sort_key=lambda self, job: self.handle.accounts.tenants["default"].queue.weight),
        plugin(sort_key=lambda self, job: held(self.handle)),
        plugin(score=lambda self, *_: self.handle.clock.time),
    ],
)
def test_a_correct_plugin_gets_no_warning(mine):
    assert run([mine], gang(priority=1), make_pod("p").obj()).warnings == []


def test_a_tenant_tells_its_amounts_by_name():
    small = make_pod("small").requests(cpu="500m", gpu=1).obj()
    tenant = run([plugin(tenant_key=lambda *_: ())], gang(), small).core.world.accounts.tenants["default"]
    assert [tenant.holds(name) for name in (GPU, "cpu", "pods", "a.com/none")] == [16, 0, 2, 0]
    assert [tenant.demands(name) for name in (GPU, "cpu", "pods")] == [17, 500, 3]


def test_declarations_are_checked_with_the_given_objects():
    mine = plugin(
        stateless=True, score=lambda self, _, pod, info: len(pod.name) * len(self.handle.lister(PriorityClass).all())
    )
    examples = [node("a1"), node("b1")], [make_pod("p").obj(), make_pod("long").obj()]
    check_declarations(mine, *examples)
    with pytest.raises(AssertionError, match="stateless"):
        check_declarations(mine, *examples, objects=[PriorityClass("high", 1)])


def test_a_file_that_orders_only_the_queues_is_told_that_priorities_do_not_count():
    config = ported.config({"queueSort": {"enabled": ported.named("Mine"), "disabled": ported.named("*")}})
    engine = run([plugin(tenant_key=lambda *_: ())], gang(priority=1), make_pod("p").obj(), config=config)
    assert "go by age, not priority" in only_warning(engine)
