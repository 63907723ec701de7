"""A node's heartbeat keeps the caches, and a real change empties them. Both must decide as the plain algorithm does."""

from copy import deepcopy
from random import Random

import pytest
from attrs import evolve

from gangsched import Engine, Scheduler, make_pod
from gangsched.controllers import Controller
from gangsched_framework.api import unschedulable
from gangsched_framework.durations import TIME_LIMIT
from gangsched_framework.state.node_table import NodeTable
from gangsched_plugins.default_registry import default_registry
from tests.budget import seeds
from tests.properties import test_busy_traces as busy
from tests.properties.test_backlogs_with_rules import add_rules, add_volumes, objects_of

HEALTH = "example.com/health"


def is_sick(node):
    return node.annotations.get(HEALTH) == "sick"


class AvoidsSickNodes:
    stateless = True

    def filter(self, state, pod, node):
        return unschedulable("node is sick") if is_sick(node.node) else None


class PausesBesideSickNodes(Controller):
    is_paused = False

    def reconcile(self, client):
        self.is_paused = any(is_sick(view.node) for view in client.cluster.nodes.values())

    def holds(self, pod):
        return "a node is sick" if self.is_paused else None


def updated(draw, node, may_move):
    """Return the node's next manifest. Most updates change nothing, or only an annotation."""
    node = deepcopy(node)
    change = draw.choice(["nothing", "annotation"] * 5 + ["cordon", "gpus", "rack"])
    if change == "annotation":
        node["metadata"]["annotations"] = {HEALTH: draw.choice(("good", "fair", "sick"))}
    elif change == "cordon":
        node["spec"] = {} if node.get("spec") else {"unschedulable": True}
    elif change == "gpus":
        node["status"]["allocatable"][busy.GPU] = draw.choice((8, 16))
    elif change == "rack" and may_move:
        node["metadata"]["labels"]["rack"] = draw.choice("ab")
    return node


def with_node_updates(draw, trace, may_move):
    header, *events = trace
    moments = [{"t": draw.randrange(1, 250)} for _ in range(40)]
    nodes = {}
    result = [header]
    for event in sorted(events + moments, key=lambda event: event["t"]):
        if event.get("add", {}).get("kind") == "Node":
            nodes[f"node/{event['add']['metadata']['name']}"] = event["add"]
        elif isinstance(event.get("delete"), str):
            nodes.pop(event["delete"], None)
        if event.keys() != {"t"}:
            result.append(event)
        elif nodes:
            name = draw.choice(list(nodes))
            nodes[name] = updated(draw, nodes[name], may_move)
            result.append(event | {"update": nodes[name]})
    return result


def add_wrong_estimates(draw, events):
    of_job = {}
    for pod in objects_of(events, "Pod"):
        job = pod["metadata"]["name"].partition("-")[0]
        seconds = of_job.setdefault(job, draw.randrange(10, 150))
        pod["metadata"]["annotations"] = {TIME_LIMIT: f"{seconds}s"}


STORIES = {
    "kube": (None, {"policy": "kube"}),
    "reclaim": (None, busy.POLICIES["reclaim"]),
    "volcano": (None, {"policy": "volcano"}),
    "easy": (add_wrong_estimates, {"policy": "easy"}),
    "conservative": (add_wrong_estimates, {"policy": "conservative"}),
    "preemption on release": (None, {"policy": "fifo", "plugins": ["DefaultPreemption"]}),
    "affinity": (add_rules, {"policy": "kube"}),
    "volumes": (add_volumes, {"policy": "kube"}),
    "plugin": (None, {"policy": "kube", "plugins": [AvoidsSickNodes]}),
    "controller": (None, {"policy": "drf", "plugins": [PausesBesideSickNodes]}),
}


@pytest.mark.quick(only=["reclaim-0", "conservative-0", "preemption on release-0"])
@pytest.mark.parametrize("seed", seeds(2, 6))
@pytest.mark.parametrize("story", STORIES)
def test_a_replay_with_node_updates_gives_the_plain_decisions(story, seed, monkeypatch):
    renewed = []
    renew_node = NodeTable.renew_node

    def recorded(table, node):
        renewed.append(renew_node(table, node))
        return renewed[-1]

    monkeypatch.setattr(NodeTable, "renew_node", recorded)
    draw = Random(seed)
    edit, options = STORIES[story]
    events = busy.random_trace(draw)
    if edit is not None:
        edit(draw, events)
    # If a node's new rack splits a running group, backfill may report that Error later than the plain algorithm.
    may_move = story not in ("easy", "conservative")
    busy.compared(with_node_updates(draw, events, may_move), **options)
    assert any(renewed)


def node(name, health="good"):
    made = busy.node(name, "a")
    made["metadata"]["annotations"] = {HEALTH: health}
    return made


def started(**options):
    engine = Engine(**options)
    engine.apply(node("n0"), node("n1"), make_pod("first").obj())
    engine.run()
    return engine


@pytest.mark.quick(only=["options0-good-True"])
@pytest.mark.parametrize(
    "options, health, is_kept",
    [
        ({}, "good", True),
        ({}, "sick", True),
        ({"plugins": [AvoidsSickNodes]}, "good", True),
        ({"plugins": [AvoidsSickNodes]}, "sick", False),
        ({"accelerators": False}, "good", False),
    ],
)
def test_an_update_keeps_the_caches_only_if_no_plugin_can_see_it(options, health, is_kept):
    engine = started(**options)
    engine.apply(node("n0"))  # the first update adds a record of what was applied
    table = engine.core.world.table
    classes = table.classes
    engine.apply(node("n0", health))
    assert (table.classes is classes) == is_kept


def test_an_annotation_empties_the_caches_beside_a_users_plugin_that_the_registry_trusts():
    class Trusted(AvoidsSickNodes):
        name = "AvoidsSickNodes"

        def __init__(self, args, handle):
            pass

    engine = started(plugins=[AvoidsSickNodes])
    registry = default_registry()
    registry.defer("AvoidsSickNodes", Trusted)
    core = Scheduler(engine.config.profiles, registry, feature_gates=engine.config.gates)
    old = engine.core.node("n0")
    core.add(old)
    core.world.table.settle()
    classes = core.world.table.classes
    core.add(evolve(old, labels=dict(old.labels), annotations={HEALTH: "sick"}))
    assert core.world.table.classes is not classes


def test_the_views_a_fork_and_a_checkpoint_show_a_new_annotation(tmp_path):
    engine = started()
    assert not is_sick(engine.cluster.nodes["n0"].node)
    engine.apply(node("n0", "sick"))
    engine.save(tmp_path / "saved")
    for each in (engine, engine.fork(), Engine.load(tmp_path / "saved")):
        assert is_sick(each.cluster.nodes["n0"].node)
        assert is_sick(each.core.world.table.infos[0].node)
        each.core.world._check()


def test_a_node_may_be_updated_before_it_has_a_row():
    engine = started()
    new = evolve(engine.core.node("n0"), name="new")
    engine.core.add(new)
    engine.core.add(evolve(new, labels=dict(new.labels)))
    engine.core.world._check()


def test_a_heartbeat_in_a_cycle_does_not_overtake_an_earlier_update():
    core = started().core
    cordoned = evolve(core.node("n0"), unschedulable=True)
    core.world.hold()
    core.add(cordoned)
    core.add(evolve(cordoned, labels=dict(cordoned.labels)))
    assert not core.world.table.node("n0").unschedulable
    core.world.release()
    core.world._check()


def test_a_label_that_was_set_in_place_counts_once_a_copy_is_applied():
    engine = started()
    engine.apply(make_pod("early").node_selector("rack", "b").obj())
    engine.run()
    edited = engine.core.node("n1")
    edited.labels["rack"] = "b"
    engine.apply(evolve(edited), make_pod("late").node_selector("rack", "b").obj())
    engine.run()
    assert engine.bindings["default/late"] == "n1"
