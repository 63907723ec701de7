"""Remedies that edit a queue of Volcano, or the scheduler's configuration."""

import pytest

from tests.scheduler.why.manifests import GPU, conf, dumped, loaded, node, pod, queue, template, vcjob
from tests.scheduler.why.offers import add, creates, offer, patches, remedy, texts
from tests.scheduler.why.situations import CLASSES, REQUIRED, holder, running_in_queue

PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
EVICTS = "; this evicts 1 pod: default/old"


def edits(name, **spec):
    return patches(f"queue.scheduling.volcano.sh/{name}", {"spec": spec})


def capacity(actions="enqueue, allocate, reclaim", hierarchy=False):
    config = conf(actions, "predicates capacity")
    config["tiers"][0]["plugins"][1]["enableReclaimable"] = False
    config["tiers"][1]["plugins"][1]["enableHierarchy"] = hierarchy
    return config


def in_a(gpus=8, cpu=1, size=1, **spec):
    return vcjob("j", size, template(gpus, cpu, **spec), queue="a")


def held_by(name, gpus=8, cpu=0, called="old", on="n"):
    meta = {"annotations": {"scheduling.volcano.sh/queue-name": name}}
    return pod(called, gpus, cpu, meta, nodeName=on, schedulerName="volcano") | {"status": {"phase": "Running"}}


def with_memory(manifest, size):
    if manifest["kind"] == "Node":
        manifest["status"]["allocatable"]["memory"] = size
    else:
        manifest["spec"]["tasks"][0]["template"]["spec"]["containers"][0]["resources"]["requests"]["memory"] = size
    return manifest


def test_a_missing_queue_is_created():
    assert offer("create-queue", node("n"), queue("other"), in_a(), config=conf()) == [
        "create queue a",
        creates(queue("a", weight=1)),
    ]


@pytest.mark.parametrize(("parent", "opened"), [("Open", ["a"]), ("Closed", ["p", "a"])])
def test_only_the_closed_queues_are_opened(parent, opened):
    queues = dumped(queue("p", parent="root"), state=parent), dumped(queue("a", parent="p"), state="Closed")
    assert offer("open-queue", node("n"), *queues, in_a(), config=capacity(hierarchy=True)) == [
        f"open queue {', then '.join(opened)}",
        *(f"vcctl queue operate --action=open --name={name}" for name in opened),
    ]


# --- limits -----------------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["capability3-mine3-3-3Gi memory-written3"])
@pytest.mark.parametrize(
    ("capability", "mine", "count", "words", "written"),
    [
        ({GPU: 2, "cpu": 9}, in_a(5), 5, "5 GPUs", {GPU: "5"}),
        ({GPU: 4}, in_a(5), 5, "5 GPUs", {GPU: "5"}),
        ({"cpu": 1}, in_a(0, "2500m"), 3, "3 CPUs", {"cpu": "3"}),
        ({"memory": "1Gi"}, with_memory(in_a(0), "2500Mi"), 3, "3Gi memory", {"memory": "3Gi"}),
        ({GPU: 2, "cpu": 1}, in_a(4, 6), 4, "4 GPUs and 6 CPUs", {GPU: "4", "cpu": "6"}),
    ],
)
def test_a_capability_rises_to_whole_units_that_hold_the_job(capability, mine, count, words, written):
    found = remedy("raise-queue-limit", with_memory(node("n"), "64Gi"), queue("a", capability=capability), mine)
    assert [found.count, found.text, *found.shell_lines()] == [
        count,
        f"raise the capability of queue a to {words}",
        edits("a", capability=written),
    ]


def test_a_capability_also_holds_the_job_that_takes_it_first():
    first = vcjob("first", 1, template(3, 3), queue="a")
    manifests = node("n"), queue("a", capability={GPU: 1, "cpu": 1}), first, in_a(3, 3)
    assert offer("raise-queue-limit", *manifests) == [
        "raise the capability of queue a to 6 GPUs and 6 CPUs",
        edits("a", capability={GPU: "6", "cpu": "6"}),
    ]


@pytest.mark.parametrize("of_parent", ["2", "2800m"])
def test_the_capability_of_a_parent_rises_first_and_as_high_as_its_childs(of_parent):
    queues = queue("p", parent="root", capability={"cpu": of_parent}), queue("a", parent="p", capability={"cpu": 1})
    assert offer("raise-queue-limit", node("n"), *queues, in_a(0, "2500m"), config=capacity(hierarchy=True)) == [
        "raise the capability of queue p to 3 CPUs, and of queue a to 3 CPUs",
        *(edits(name, capability={"cpu": "3"}) for name in "pa"),
    ]


@pytest.mark.parametrize("of_parent", [{GPU: 4}, {"cpu": 9}])
def test_a_parent_that_is_not_in_the_way_keeps_its_capability(of_parent):
    queues = queue("p", parent="root", capability=of_parent), queue("a", parent="p", capability={GPU: 2})
    assert offer("raise-queue-limit", node("n"), *queues, in_a(4), config=capacity(hierarchy=True)) == [
        "raise the capability of queue a to 4 GPUs",
        edits("a", capability={GPU: "4"}),
    ]


def test_a_raised_capability_keeps_its_other_resources():
    engine = loaded(node("n"), queue("a", capability={GPU: 2, "cpu": 9}), in_a(5))
    engine.why("j").remedies[0].apply(engine)
    assert engine.cluster.queues["a"].capability == {GPU: 5 * 10**9, "cpu": 9 * 10**9}


@pytest.mark.parametrize(
    ("guarantee", "mine", "words", "written"),
    [
        ({GPU: 6}, in_a(5), "3 GPUs", {GPU: "3"}),
        ({GPU: 1}, in_a(8), "0 GPUs", {GPU: "0"}),
        ({"cpu": "30500m"}, in_a(0, 4), "27.5 CPUs", {"cpu": "27500m"}),
        ({"cpu": "500m"}, in_a(0, 32), "0 CPUs", {"cpu": "0"}),
        ({"memory": "60Gi"}, with_memory(in_a(0), "6500Mi"), "57Gi memory", {"memory": "57Gi"}),
    ],
)
def test_a_guarantee_falls_by_whole_units(guarantee, mine, words, written):
    queues = queue("a"), queue("idle", guarantee={"resource": guarantee})
    assert offer("lower-queue-guarantee", with_memory(node("n"), "64Gi"), *queues, mine, config=conf()) == [
        f"lower the guarantee of queue idle to {words}",
        edits("idle", guarantee={"resource": written}),
    ]


def test_the_largest_guarantee_of_another_queue_is_lowered():
    sizes = {"a": 4, "b": 1, "c": 3}
    queues = (queue(name, guarantee={"resource": {GPU: gpus}}) for name, gpus in sizes.items())
    assert offer("lower-queue-guarantee", node("n"), *queues, in_a(5), config=conf())[0] == (
        "lower the guarantee of queue c to 2 GPUs"
    )


@pytest.mark.parametrize(("of_child", "lowered"), [(3, [edits("p", guarantee={"resource": {GPU: "3"}})]), (4, [])])
def test_no_guarantee_falls_below_those_of_its_children(of_child, lowered):
    parent = queue("p", parent="root", guarantee={"resource": {GPU: 6}})
    queues = (
        queue("root", capability={GPU: 8}),
        queue("a", parent="root"),
        parent,
        queue("c", parent="p", guarantee={"resource": {GPU: of_child}}),
    )
    assert offer("lower-queue-guarantee", node("n"), *queues, in_a(5), config=capacity(hierarchy=True))[1:] == lowered


# --- shares -----------------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["1-6-3"])
@pytest.mark.parametrize(("weight", "gpus", "raised"), [(1, 6, 3), (2, 6, 3), (1, 7, 7)])
def test_a_weight_rises_until_the_queue_deserves_the_job(weight, gpus, raised):
    config = conf("allocate, reclaim", "predicates proportion")
    manifests = node("n"), queue("a", weight=weight), queue("b"), *holder("h", "b", 8), in_a(gpus)
    config["tiers"][0]["plugins"][1]["enableReclaimable"] = False
    text, line = offer("raise-queue-weight", *manifests, config=config)
    assert (text.partition(";")[0], line) == (f"raise the weight of queue a to {raised}", edits("a", weight=raised))


def test_deserved_rises_to_what_the_queue_would_hold():
    queues = queue("a", deserved={GPU: 1, "cpu": 1}), queue("b")
    manifests = node("n"), *queues, held_by("a", 2, 1, "own"), held_by("b", 6), in_a(3)
    assert offer("raise-queue-deserved", *manifests, config=capacity("allocate, reclaim")) == [
        f"raise the deserved of queue a to 5 GPUs and 2 CPUs{EVICTS}",
        edits("a", deserved={GPU: "5", "cpu": "2"}),
    ]


def below_p(of_parent, own=None, **of_b):
    queues = (
        queue("p", parent="root", deserved=of_parent),
        queue("a", parent="p", deserved=own),
        queue("b", parent="p", **of_b),
    )
    return offer("raise-queue-deserved", node("n"), *queues, held_by("b"), in_a(4), config=capacity(hierarchy=True))


def test_the_deserved_of_the_holder_first_falls_by_as_much():
    assert below_p({GPU: 8}, {GPU: 1}, deserved={GPU: 7}) == [
        f"raise the deserved of queue a to 4 GPUs, and lower that of queue b to 4 GPUs{EVICTS}",
        *(edits(name, deserved={GPU: "4"}) for name in "ba"),
    ]


@pytest.mark.quick(only=["of_parent4-3-lines4"])
@pytest.mark.parametrize(
    ("of_parent", "guarantee", "lines"),
    [
        ({GPU: 8}, 0, [edits("a", deserved={GPU: "4"})]),
        ({GPU: 8, "cpu": 1}, 0, [edits("a", deserved={GPU: "4"})]),
        ({GPU: 7}, 0, [edits("b", deserved={GPU: "0"}), edits("a", deserved={GPU: "4"})]),
        ({GPU: 7}, 3, [edits("b", deserved={GPU: "3"}), edits("a", deserved={GPU: "4"})]),
        ({GPU: 6}, 3, []),
        (None, 0, []),
    ],
)
def test_the_children_deserve_no_more_than_their_parent_and_no_less_than_their_guarantee(of_parent, guarantee, lines):
    assert below_p(of_parent, deserved={GPU: 4}, guarantee={"resource": {GPU: guarantee}})[1:] == lines


@pytest.mark.parametrize(("most", "offered"), [(4, True), (3, False)])
def test_no_deserved_rises_above_its_capability(most, offered):
    manifests = node("n"), queue("a", capability={GPU: most}), queue("b"), held_by("b"), in_a(4, 0)
    assert (
        any("deserved of queue a" in text and "capability" not in text for text in texts(*manifests, config=capacity()))
        == offered
    )


@pytest.mark.parametrize("own", [{}, {"deserved": {GPU: 2}}])
def test_only_the_gpus_are_blamed_and_raised(own):
    engine = loaded(
        node("n"), queue("a", **own), queue("b"), held_by("b"), in_a(4, 2), config=capacity("allocate, reclaim")
    )
    answer = engine.why("j")
    assert f"queue a would need 0 + 4 {GPU}, above its deserved limit" in answer.preemption
    [raised] = (each for each in answer.remedies if each.kind == "raise-queue-deserved")
    raised.apply(engine)
    engine.run()
    assert list(engine.cluster.queues["a"].deserved) == [GPU]
    assert "default/j-worker-0" in engine.bindings


def test_a_quota_of_another_resource_is_called_new():
    manifests = node("n"), queue("a", deserved={GPU: 2}), queue("b"), held_by("b", 0, 32), in_a(0, 2)
    assert "to 2 CPUs (a new quota, which" in offer("raise-queue-deserved", *manifests, config=capacity())[0]


def test_a_parent_that_a_sibling_has_filled_is_not_blamed_on_a_plugin():
    config = capacity("allocate, reclaim", hierarchy=True)
    config["tiers"][0]["plugins"][1]["enableReclaimable"] = True
    parent = queue("p", parent="root", capability={GPU: 4}, deserved={GPU: 4})
    children = (queue(name, parent="p", deserved={GPU: 2}) for name in "ab")
    answer = loaded(node("n"), parent, *children, held_by("b", 4), in_a(2, 0), config=config).why("j")
    assert answer.preemption.endswith("No reclaim: the nodes have room, and it evicts nothing to make room in queue p.")


def test_reclaim_is_allowed_only_in_a_queue_that_holds_resources():
    queues = queue("a", deserved={GPU: 8}), queue("absent", reclaimable=False), queue("b", reclaimable=False)
    assert offer("allow-reclaim", node("n"), *queues, held_by("b"), in_a(8, 0), config=capacity()) == [
        f"set reclaimable to true in queue b{EVICTS}",
        edits("b", reclaimable=True),
    ]


# --- node groups ------------------------------------------------------------------------------------------------------


def node_groups(*manifests, hierarchy=False):
    config = conf(second="predicates nodegroup")
    config["tiers"][1]["plugins"][1]["enableHierarchy"] = hierarchy
    sizes = {"none": 0, "small": 2, "large": 8}
    nodes = (node(name, gpus, {"volcano.sh/nodegroup-name": name}) for name, gpus in sizes.items())
    return offer("allow-node-group", *nodes, *manifests, in_a(1), config=config)


@pytest.mark.parametrize(
    ("allowed", "against", "field", "groups"),
    [
        ({REQUIRED: ["none"]}, {}, REQUIRED, ["none", "large"]),
        ({PREFERRED: ["none"]}, {}, PREFERRED, ["none", "large"]),
        ({REQUIRED: ["none"], PREFERRED: ["gone"]}, {}, REQUIRED, ["none", "large"]),
        ({REQUIRED: ["none"]}, {REQUIRED: ["large"]}, REQUIRED, ["none", "small"]),
    ],
)
def test_a_queue_gets_the_node_group_with_the_most_room_that_it_does_not_avoid(allowed, against, field, groups):
    affinity = {"nodeGroupAffinity": allowed, "nodeGroupAntiAffinity": against}
    assert node_groups(queue("a", affinity=affinity)) == [
        f"add {groups[-1]} to the {field.partition('During')[0]} node groups of queue a",
        patches("queue.scheduling.volcano.sh/a", [add(f"/spec/affinity/nodeGroupAffinity/{field}/-", groups[-1])]),
    ]


def test_a_first_node_group_is_said_to_cost_the_nodes_without_one():
    config = conf(second="predicates nodegroup")
    config["tiers"][1]["plugins"][1]["arguments"] = {"strict": False}
    nodes = node("plain", 1), node("n", 8, {"volcano.sh/nodegroup-name": "large"})
    text = offer("allow-node-group", *nodes, queue("a"), in_a(), config=config)[0]
    assert text.endswith("(its jobs can then use no node outside a node group)")


def test_a_queue_without_an_affinity_gets_one_unless_it_inherits_its_parents():
    parent = queue("p", parent="root", affinity={"nodeGroupAffinity": {REQUIRED: ["none"]}})
    own = queue("a", parent="p", affinity={"nodeGroupAffinity": {REQUIRED: ["none"]}})
    added = "add large to the required node groups of queue a"
    assert node_groups(queue("a"))[0] == node_groups(parent, own, hierarchy=True)[0] == added
    assert node_groups(parent, queue("a", parent="p"), hierarchy=True) == []


# --- the configuration ------------------------------------------------------------------------------------------------


def config_edit(*manifests, config):
    found = remedy("change-config", *manifests, config=config)
    (edit,) = found.document()["change"]["config"]
    assert (found.who, found.commands) == ("administrator", ())
    return found.text.partition(";")[0], {key: value for key, value in edit.items() if value}


def in_volcano(words, **edit):
    return f"in Volcano's configuration, {words}", {"scheduler": "volcano", **edit}


@pytest.mark.parametrize(
    ("actions", "cpu", "added", "result"),
    [
        ("enqueue, backfill", 1, "allocate", ("enqueue", "allocate", "backfill")),
        ("backfill", 1, "allocate", ("allocate", "backfill")),
        ("enqueue, allocate", 0, "backfill", ("enqueue", "allocate", "backfill")),
    ],
)
def test_volcano_gets_the_action_that_binds_the_pod(actions, cpu, added, result):
    manifests = node("n"), pod("j", 0, cpu, schedulerName="volcano")
    assert config_edit(*manifests, config=conf(actions)) == in_volcano(f"add the action {added}", addActions=[added])
    (edit,) = remedy("change-config", *manifests, config=conf(actions)).change.configs
    assert edit.config.volcano.actions == result


def one_tier(actions, plugins):
    return {"actions": actions, "tiers": [{"plugins": [{"name": name} for name in plugins.split()]}]}


NO_VETO = {"enablePreemptable": False}


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        (one_tier("allocate", "priority predicates"), in_volcano("add the action preempt", addActions=["preempt"])),
        (
            one_tier("allocate, preempt", "priority gang predicates"),
            in_volcano("set enablePreemptable: false for gang", setOptions={"gang": NO_VETO}),
        ),
        (
            one_tier("enqueue, allocate, preempt", "priority predicates overcommit"),
            in_volcano("remove the plugin overcommit", removePlugins=["overcommit"]),
        ),
        (
            one_tier("enqueue, allocate", "priority predicates overcommit"),
            in_volcano(
                "add the action preempt and remove the plugin overcommit",
                addActions=["preempt"],
                removePlugins=["overcommit"],
            ),
        ),
        (
            one_tier("enqueue, allocate, preempt", "priority predicates proportion"),
            in_volcano("remove the action enqueue", removeActions=["enqueue"]),
        ),
        (
            one_tier("enqueue, allocate, preempt", "priority predicates overcommit proportion"),
            in_volcano("remove the action enqueue", removeActions=["enqueue"]),
        ),
    ],
)
def test_the_smallest_edit_that_lets_volcano_preempt_is_chosen(config, expected):
    old = running_in_queue(schedulerName="volcano", priorityClassName="low")
    assert config_edit(*CLASSES, node("n"), old, vcjob("j", 1, priorityClassName="high"), config=config) == expected


def test_only_the_jobs_own_profile_gets_preemption():
    off = {"multiPoint": {"disabled": [{"name": "DefaultPreemption"}]}}
    profiles = [{"schedulerName": name, "plugins": off} for name in ("default-scheduler", "batch")]
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": profiles,
    }
    manifests = node("n"), running_in_queue(), pod("j", priority=5, schedulerName="batch")
    assert config_edit(*manifests, config=config) == (
        "in the configuration of batch, enable the plugin DefaultPreemption",
        {"scheduler": "batch", "enablePlugins": ["DefaultPreemption"]},
    )
    engine = loaded(*manifests, config=config)
    (edit,) = next(each for each in engine.why("j").remedies if each.kind == "change-config").change.configs
    assert [new == old for new, old in zip(edit.config.profiles, engine.config.profiles, strict=True)] == [True, False]
