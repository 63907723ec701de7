"""Which trees Kubernetes 1.38 refuses, whoever has made them, and how each route says so."""

import pytest
from attrs import evolve

from gangsched import (
    Engine,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    replay_trace,
    to_manifest,
)
from gangsched_framework.errors import InputError

GPUS = {"nvidia.com/gpu": 4}
NODE = make_node("n1").capacity(gpu=8).obj()
ALL = {"disruptionMode": {"all": {}}}
SAME_POLICY = "should have the same preemption policy"


def manifest(version, kind, name, spec):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def in_workload(name="w"):
    return {"workloadRef": {"workloadName": name, "templateName": "t"}}


def root(name, **spec):
    spec = {"schedulingPolicy": {"gang": {"minGroupCount": 2}}} | in_workload() | spec
    written = manifest("scheduling.k8s.io/v1alpha3", "CompositePodGroup", name, spec)
    written["metadata"]["annotations"] = {"gangsched.dev/duration": "10s"}
    return written


def gang(name, **spec):
    spec = {"schedulingPolicy": {"gang": {"minCount": 1}}} | spec
    return manifest("scheduling.k8s.io/v1beta1", "PodGroup", name, spec)


def pod(group, **spec):
    container = {"name": "main", "image": "x", "resources": {"limits": GPUS}}
    spec = {"schedulingGroup": {"podGroupName": group}, "containers": [container]} | spec
    return manifest("v1", "Pod", f"{group}-0", spec)


def tree(name, of_root, of_second):
    below = {"parentCompositePodGroupName": name} | in_workload()
    first, second = f"{name}-a", f"{name}-b"
    return [root(name, **of_root), gang(first, **below), pod(first), gang(second, **below | of_second), pod(second)]


def priority_class(name, policy, **fields):
    head = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}}
    return head | {"value": 10, "preemptionPolicy": policy} | fields


def after_run(*objects, **options):
    engine = Engine(**options)
    for obj in (NODE, *objects):
        engine.apply(obj)
    engine.run()
    return engine


# --- the preemption policy of built objects ---------------------------------------------------------------------------


def built_tree(stated_on):
    """Return a tree of priority 10 with two pods of 4 GPUs. ``stated_on`` names the objects that never preempt."""
    builders = {
        "root": make_composite_pod_group("root").min_group_count(2),
        "a": make_pod_group("a").parent("root").min_count(1),
        "b": make_pod_group("b").parent("root").min_count(1),
        "a-0": make_pod("a-0").in_group("a").requests(gpu=4),
        "b-0": make_pod("b-0").in_group("b").requests(gpu=4),
    }
    for name in stated_on:
        builders[name] = builders[name].preemption_policy("Never")
    return [builder.priority(10).obj() for builder in builders.values()]


def written(objects):
    return [to_manifest(obj) for obj in objects]


@pytest.mark.parametrize(
    ("stated_on", "form"),
    [
        (("root",), list),
        (("a", "b"), reversed),
        (("a-0", "b-0"), list),
        (("root", "a", "b", "a-0", "b-0"), written),
    ],
)
def test_a_built_tree_that_never_preempts_waits_for_room_and_then_starts(stated_on, form):
    low = make_pod("low").requests(gpu=8).node("n1").obj()
    engine = after_run(low, *form(built_tree(stated_on)))
    assert (engine.bindings, list(engine.evicted)) == ({}, [])

    engine.delete(low)
    engine.run()
    assert engine.bindings == {"default/a-0": "n1", "default/b-0": "n1"}


@pytest.mark.parametrize("stated_on", [("root",), ("a", "b"), ("a-0", "b-0")])
def test_a_written_tree_must_state_never_everywhere(stated_on):
    engine = after_run(*written(built_tree(stated_on)))
    assert engine.bindings == {}
    assert engine.warnings[0].endswith("; give root and all its groups and pods the same preemptionPolicy")


@pytest.mark.parametrize("image", ["trainer", "unspecified"])
def test_an_image_does_not_decide_whether_a_gang_starts(image):
    member = pod("g", preemptionPolicy="Never")
    member["spec"]["containers"][0]["image"] = image
    assert after_run(gang("g"), member).bindings == {}


def test_a_built_pod_that_contradicts_its_group_is_invalid():
    group = make_pod_group("g").min_count(1).preemption_policy("PreemptLowerPriority").obj()
    engine = after_run(group, make_pod("g-0").in_group("g").preemption_policy("Never").obj())
    assert engine.bindings == {}
    assert SAME_POLICY in engine.warnings[0]


# --- the preemption policy of manifests -------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("of_group", "of_pod", "release", "is_valid"),
    [
        ("never", "never", "1.38", True),
        ("never", "evicts", "1.38", False),
        ("evicts", "never", "1.38", False),
        ("never", "evicts", "1.37", True),
        ("evicts", "never", "1.37", True),
    ],
)
def test_a_group_without_a_policy_gets_that_of_its_class(of_group, of_pod, release, is_valid):
    classes = [priority_class("never", "Never"), priority_class("evicts", "PreemptLowerPriority")]
    job = [gang("g", priorityClassName=of_group), pod("g", priorityClassName=of_pod)]
    engine = after_run(*classes, *job, emulated_version=release)
    assert bool(engine.bindings) is is_valid
    assert any(SAME_POLICY in text for text in engine.warnings) is not is_valid


def test_a_group_without_a_class_gets_the_policy_of_the_default_class():
    engine = after_run(priority_class("never", "Never", globalDefault=True), gang("g"), pod("g"))
    assert engine.bindings == {"default/g-0": "n1"}


def test_a_later_default_class_does_not_change_a_group_that_is_applied_again():
    waiting = [gang("g"), pod("g"), priority_class("never", "Never", value=0, globalDefault=True), gang("g")]
    assert after_run(*waiting).bindings == {"default/g-0": "n1"}


def test_a_group_whose_class_is_not_in_the_input_leaves_the_policy_to_its_pods():
    named = {"priorityClassName": "absent", "priority": 10}
    engine = after_run(gang("g", **named), pod("g", **named, preemptionPolicy="Never"))
    assert engine.bindings == {"default/g-0": "n1"}


def test_the_default_policy_outlasts_a_checkpoint_and_holds_with_reclaim(tmp_path):
    engine = Engine(policy="proportion", plugins=["Reclaim"])
    engine.apply(NODE, gang("g"), pod("g", preemptionPolicy="Never"))
    engine.save(tmp_path / "saved")
    loaded = Engine.load(tmp_path / "saved")
    loaded.run()
    assert loaded.bindings == {}
    assert loaded.why("g").cause == "invalid"


def test_the_reader_refuses_a_basic_composite_group_of_1_38_that_is_evicted_whole():
    basic = root("t", schedulingPolicy={"basic": {}}, **ALL)
    Engine().apply(basic)
    with pytest.raises(InputError, match=r"disruptionMode\.all needs a gang"):
        Engine().apply(basic | {"apiVersion": "scheduling.k8s.io/v1beta1"})


# --- what each route says ---------------------------------------------------------------------------------------------


def trace_with_last_tree(of_root, of_second):
    valid = ({"t": 20 * number, "add": [gang(f"g{number}"), timed(pod(f"g{number}"))]} for number in range(50))
    last = {"t": 2000, "add": tree("last", of_root, of_second)}
    return [{"gangsched_trace": 1}, {"t": 0, "add": NODE}, *valid, last]


def timed(member):
    return member | {"metadata": member["metadata"] | {"annotations": {"gangsched.dev/duration": "10s"}}}


@pytest.mark.parametrize(
    ("of_root", "of_second", "problem"),
    [(ALL, {}, "with Single disruption mode"), ({}, in_workload("other"), "does not match root workload")],
)
def test_a_replay_leaves_an_invalid_tree_to_the_engine_and_says_why_it_waits(of_root, of_second, problem):
    replay = replay_trace(trace_with_last_tree(of_root, of_second), policy="fifo", quiet=True)
    (waiting,) = (job for job in replay.whole_jobs if job["wait"] is None)
    assert replay.summary["path"] == "engine"
    assert problem in waiting["why"]


@pytest.mark.parametrize("policy", ["kube", "fifo", "drf", "easy"])
def test_the_wait_of_an_invalid_tree_is_not_blamed_on_the_empty_cluster(policy):
    events = [{"t": 0, "add": [NODE, *tree("t", ALL, {})]}, {"t": 60, "delete": "compositepodgroup/t"}]
    causes = replay_trace([{"gangsched_trace": 1}, *events], policy=policy, causes=True, quiet=True).summary["causes"]
    assert {cause: each["job_seconds"] for cause, each in causes.items() if each["job_seconds"]} == {"other": 60}


@pytest.mark.parametrize("policy", ["kube", "drf"])
def test_an_invalid_tree_gets_a_warning_and_a_cause_until_it_is_replaced(policy):
    engine = after_run(*tree("t", ALL, {}), policy=policy)
    problem = (
        'parent "compositepodgroup/default/t" with All disruption mode '
        'cannot have child "podgroup/default/t-a" with Single disruption mode'
    )
    mend = "give each group below t the disruption mode all"
    assert engine.warnings == [f"compositepodgroup/default/t cannot start: {problem}; {mend}"]
    answer = engine.why("t")
    assert (answer.cause, answer.summary, answer.details) == ("invalid", f"{problem}.", (f"To mend it, {mend}.",))

    engine.delete("compositepodgroup/t")
    engine.apply(*tree("t", {}, {}))
    engine.run()
    assert (len(engine.bindings), engine.warnings) == (2, [])


@pytest.mark.parametrize(("of_root", "release"), [({}, "1.38"), (ALL, "1.37")])
def test_a_valid_tree_stays_on_the_job_level_path(of_root, release):
    trace = trace_with_last_tree(of_root, {})
    if release == "1.38":
        trace[-1]["add"][0]["apiVersion"] = "scheduling.k8s.io/v1beta1"
    replay = replay_trace(trace, policy="fifo", emulated_version=release, quiet=True)
    assert replay.summary["path"] == "job-level"
    assert all(job["wait"] == 0 for job in replay.whole_jobs)


def replay_warnings(capsys, *events, **options):
    replay_trace([{"gangsched_trace": 1}, {"t": 0, "add": NODE}, *events], **options)
    return [line for line in capsys.readouterr().err.splitlines() if " start: " in line]


@pytest.mark.parametrize("policy", ["kube", "fifo"])
@pytest.mark.parametrize("later", [[], [{"t": 60, "delete": "compositepodgroup/t"}]], ids=["stays", "deleted"])
@pytest.mark.parametrize(
    ("of_second", "mend"),
    [({"schedulingPolicy": {"basic": {}}}, "make each group below t a gang"), ({"priority": 5}, "the same")],
)
def test_a_replay_warns_of_an_invalid_tree(capsys, policy, later, of_second, mend):
    (warning,) = replay_warnings(capsys, {"t": 0, "add": tree("t", {}, of_second)}, *later, policy=policy)
    assert "compositepodgroup/default/t " in warning
    assert mend in warning


def test_a_replay_does_not_warn_of_a_tree_that_its_trace_mends(capsys):
    *mended, member = tree("t", {}, {})
    too_large = make_pod("large").requests(gpu=9).obj()
    events = [
        {"t": 0, "add": [*tree("t", {}, in_workload("other")), too_large]},
        {"t": 30, "delete": "podgroup/t-b"},
        {"t": 40, "add": [mended[-1], member]},
    ]
    assert replay_warnings(capsys, *events) == []


# --- one rule for every tree ------------------------------------------------------------------------------------------

ROOT = make_composite_pod_group("top").min_group_count(1)
BASIC_CHILD = make_pod_group("child").parent("top")
CHILD = BASIC_CHILD.min_count(1)
MEMBER = make_pod("member").in_group("child")


def from_builder(objects):
    """Return the manifests with the Workload that the builder's page invents."""
    *groups, member = written(objects)
    for group, template in zip(groups, ("composite", "group"), strict=True):
        group["spec"]["workloadRef"] = {"workloadName": "builder", "templateName": template}
    return [*groups, member]


@pytest.mark.parametrize("form", [list, written, from_builder])
@pytest.mark.parametrize(
    ("top", "child", "mend", "mended"),
    [
        (ROOT, BASIC_CHILD, "make each group below top a gang, with a minimum of 1", CHILD),
        (ROOT.disruption("all"), CHILD, "give each group below top the disruption mode all", CHILD.disruption("all")),
    ],
    ids=["basic", "single"],
)
def test_a_weaker_child_stops_its_tree_whoever_has_made_it(form, top, child, mend, mended):
    objects = form([top.obj(), child.obj(), MEMBER.obj()])
    engine = after_run(*objects)
    assert engine.bindings == {}
    assert mend in engine.warnings[0]

    assert len(after_run(*objects, emulated_version="1.37").bindings) == 1
    assert len(after_run(*form([top.obj(), mended.obj(), MEMBER.obj()])).bindings) == 1


@pytest.mark.parametrize("form", [list, written])
def test_a_group_that_names_no_workload_agrees_with_any(form):
    engine = after_run(root("top", schedulingPolicy={"gang": {"minGroupCount": 1}}), form([CHILD.obj(), MEMBER.obj()]))
    assert engine.bindings == {"default/member": "n1"}


def test_the_made_up_workload_of_an_older_checkpoint_agrees_with_any(tmp_path):
    engine = Engine()
    engine.apply(NODE, evolve(ROOT.obj(), workload_name="w"), evolve(CHILD.obj(), workload_name="unspecified"))
    engine.save(tmp_path / "saved")
    loaded = Engine.load(tmp_path / "saved")
    loaded.apply(MEMBER.obj())
    loaded.run()
    assert loaded.bindings == {"default/member": "n1"}


def test_a_built_basic_composite_group_that_is_evicted_whole_gets_a_warning():
    basic = make_composite_pod_group("top").disruption("all")
    (warning,) = after_run(basic.obj()).warnings
    assert warning.endswith("refuses the disruption mode all without a gang; give the group a minimum of 1")
    assert after_run(basic.obj(), emulated_version="1.37").warnings == []
    assert after_run(basic.min_group_count(1).obj()).warnings == []
    with pytest.raises(InputError, match=r"disruptionMode\.all needs a gang"):
        to_manifest(basic.obj())
