"""Built objects and their manifests get the same decisions."""

import json
from random import Random

import pytest
import yaml

from gangsched import Engine, to_manifest
from gangsched_framework import testing
from gangsched_framework.testing import (
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_pods,
    make_queue,
)

SEEDS = range(24)
POLICIES = ("fifo", "drf", "proportion", "hdrf", "volcano")
HOST, APP = "kubernetes.io/hostname", {"tier": "web", "app": "shop"}
SECOND = 10**9


class Sometimes:
    """Wraps a builder, and passes each call on by chance. ``used`` collects the calls that it has passed on."""

    def __init__(self, builder, dice, used):
        self.builder, self.dice, self.used, self.odds = builder, dice, used, 1

    def chance(self, odds):
        self.odds = odds
        return self

    def __getattr__(self, method):
        def call(*args, **keywords):
            if method == "obj" or self.dice.random() < self.odds:
                self.used.add((type(self.builder).__name__, method))
                self.builder = getattr(self.builder, method)(*args, **keywords)
            return self.builder if method == "obj" else self

        return call


def node(name, dice, used):
    it = Sometimes(make_node(name), dice, used)
    it.capacity(cpu=dice.choice([4, "7500m"]), memory="16Gi", gpu=4, pods=110)
    it.label(HOST, name).label("rack", dice.choice("ab"))
    it.chance(0.4).image("shop:1", size="900Mi").annotation("note", "on").uid(f"of-{name}").created(-SECOND)
    it.chance(0.15).taint("spot", "yes", dice.choice(["NoSchedule", "PreferNoSchedule"])).unschedulable()
    return it.obj()


def pods(builder, dice, used, group=None):
    it = Sometimes(builder, dice, used)
    if group:
        it.in_group(group).priority(group.effective_priority)
        it.chance(bool(group.preemption_policy)).preemption_policy("Never")
    else:
        it.chance(0.5).in_queue(dice.choice("xy")).priority(dice.randrange(3))
    if dice.random() < 0.1:
        return it.obj()
    it.chance(1).requests(cpu=dice.choice(["500m", 1, 1.5]), memory="1.1Gi", gpu=dice.randrange(3))
    it.chance(0.6).label("app", "shop").label("tier", "web").image("shop:1")
    it.chance(0.2).host_port(80, dice.choice(["TCP", "UDP"]), dice.choice(["", "192.0.2.1"])).container(cpu="250m")
    it.init_container(sidecar=dice.random() < 0.5, cpu=1).pod_level(cpu=3).overhead(cpu="100m")
    it.node_selector("rack", "a").node_affinity("rack", "b", operator="NotIn").node_affinity("rack", "b", weight=9)
    it.affinity("rack", APP, dice.choice([None, 5])).anti_affinity(HOST, dice.choice([APP, {}]), dice.choice([None, 5]))
    it.spread("rack", dice.choice([APP, {}, None]), when=dice.choice(["DoNotSchedule", "ScheduleAnyway"]))
    it.tolerates("spot", "yes").tolerates().annotation("note", "1").created(-dice.randrange(9 * SECOND))
    it.owner(dice.choice(["ReplicaSet", "Job", "Widget"]), "shop").condition("Ready", "False", "Starting")
    if isinstance(builder, testing.PodBuilder):
        it.uid(f"pod-{dice.getrandbits(40)}")
    if dice.random() < 0.25:
        it.chance(1).node(f"n{dice.randrange(4)}")
        it.chance(0.4).started(-dice.randrange(9) * SECOND).allocated(cpu=2).terminating()
        it.phase(dice.choice(["Running", "Succeeded"]))
    else:
        it.chance(0.1).gate("example.com/wait").scheduler("other").nominated("n1")
        it.chance(0 if group else 0.1).preemption_policy("Never")
    return it.obj()


def group(builder, dice, used, parent=None):
    """A group that agrees with its parent. A manifest must state ``Never`` on the whole tree, or not at all."""
    it = Sometimes(builder, dice, used)
    if parent:
        it.parent(parent).priority(parent.effective_priority)
        it.chance(bool(parent.preemption_policy)).preemption_policy("Never")
    else:
        it.chance(0.7).in_queue(dice.choice("xy")).priority(dice.randrange(3)).chance(0.3).preemption_policy("Never")
    if dice.random() < 0.8 or (parent and parent.gang):
        minimum = "min_count" if isinstance(builder, testing.PodGroupBuilder) else "min_group_count"
        getattr(it.chance(1), minimum)(dice.choice([1, 1, 2]))
        it.chance(1 if parent and parent.disruption_mode == "all" else 0.3).disruption("all")
    it.chance(0.3).topology("rack").label("a", "b").annotation("c", "d").created(-SECOND)
    return it.uid(f"group-{dice.getrandbits(40)}").condition("Seen", "True").obj()


def queue(name, dice, used):
    it = Sometimes(make_queue(name), dice, used).chance(0.5)
    it.weight(3).guarantee(gpu=2).deserved(gpu=4, cpu="4500m").capability(gpu=5, memory="8Gi", pods=9)
    return it.parent("root").priority(1).hierarchy(f"lab/{name}", "2/1.5").obj()


def waves(seed, used):
    dice = Random(seed)
    yield [*(node(f"n{at}", dice, used) for at in range(4)), *(queue(name, dice, used) for name in "xy")]
    for wave in "ab":
        root = group(make_composite_pod_group(f"{wave}-root"), dice, used)
        inner = group(make_composite_pod_group(f"{wave}-inner"), dice, used, root)
        objects = [root, inner, *pods(make_pods(2, f"{wave}-loose"), dice, used)]
        for at, parent in enumerate([root, inner, None]):
            leaf = group(make_pod_group(f"{wave}{at}"), dice, used, parent)
            objects += [leaf, *pods(make_pods(2, leaf.name), dice, used, leaf)]
            objects.append(pods(make_pod(f"{wave}{at}-single"), dice, used, dice.choice([leaf, None])))
        yield objects


def decisions(seed, convert):
    engine, made = Engine(policy=POLICIES[seed % len(POLICIES)]), []
    for objects in waves(seed, set()):
        engine.apply(convert(objects))
        made += [repr(each) for report in engine.run() for each in report.decisions]
        engine.advance("2s")
    return made, dict(engine.bindings)


@pytest.mark.quick(only=["2", "4"])
@pytest.mark.parametrize("seed", SEEDS)
def test_manifests_get_the_decisions_of_their_objects(seed):
    expected = decisions(seed, list)
    assert expected[0]
    assert decisions(seed, lambda objects: json.loads(json.dumps(objects, default=to_manifest))) == expected


def test_yaml_takes_the_manifests_and_needs_no_anchors():
    manifests = [to_manifest(obj) for objects in waves(0, set()) for obj in objects]
    text = yaml.safe_dump(manifests)
    assert yaml.safe_load(text) == manifests
    assert "&id" not in text


def test_the_objects_use_every_method_of_every_builder():
    used = set()
    for seed in SEEDS:
        list(waves(seed, used))
    builders = [name for name in testing.__all__ if name.endswith("Builder")]
    assert used == {(name, each) for name in builders for each in dir(getattr(testing, name)) if each[0] != "_"}
