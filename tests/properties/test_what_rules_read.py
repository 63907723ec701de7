"""No accelerator may assume what a rule reads. Each story draws jobs that only one rule can tell apart."""

from random import Random

import numpy as np
import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.api import unresolvable, unschedulable
from gangsched_framework.columns import Columns, FilterColumn, filter_by_class
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.profile import KAI_QUEUE, STAND_IN
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods, make_queue
from gangsched_plugins.default_preemption.plugin import DefaultPreemption
from gangsched_plugins.gang_scheduling import GangScheduling
from gangsched_plugins.node_resources_fit.plugin import NodeResourcesFit
from gangsched_plugins.queue_sort.proportion import Proportion
from gangsched_plugins.taint_toleration import TaintToleration
from gangsched_plugins.volumes.restrictions import VolumeRestrictions
from tests.budget import seeds

RACKS = "aabb"
SHAPES = ("pods", "gang", "gang", "gang", "rack", "tree")
OPENS = 70 * SECOND


def disabling(name):
    profile = {"plugins": {"multiPoint": {"disabled": [{"name": name}]}}}
    return {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [profile]}


def nodes():
    made = (make_node(f"n{at}").label("rack", rack) for at, rack in enumerate(RACKS))
    return [each.capacity(cpu=64, gpu=8, pods=110).obj() for each in made]


def job(draw, name, *, priorities=(0, 0, 5), sizes=(2, 4, 8), racks=("", "", "a"), shapes=SHAPES):
    """Lone pods, a gang, a gang in a rack, or a tree with an optional child. Its pods share one spec."""
    priority, queue, count = draw.choice(priorities), draw.choice("xyz"), draw.choice((2, 2, 4))
    gpus, rack, seconds = draw.choice(sizes), draw.choice(racks), draw.randrange(40, 250)

    def pods(prefix):
        made = make_pods(count, prefix).requests(gpu=gpus).priority(priority).annotation(DURATION, f"{seconds}s")
        return made.node_selector("rack", rack) if rack else made

    def gang(builder):
        group = builder.priority(priority).min_count(count).obj()
        return [group, *pods(group.name).in_group(group).obj()]

    match draw.choice(shapes):
        case "pods":
            return pods(name).in_queue(queue).obj()
        case "tree":
            root = make_composite_pod_group(name).priority(priority).in_queue(queue).min_group_count(1).obj()
            return [root, *(each for role in "ab" for each in gang(make_pod_group(name + role).parent(name)))]
        case "rack":
            return gang(make_pod_group(name).in_queue(queue).topology("rack"))
    return gang(make_pod_group(name).in_queue(queue))


def turns_of(draw, **choices):
    return [[each for at in range(4) for each in job(draw, f"j{turn}{at}", **choices)] for turn in range(2)]


def assert_equal_engines(turns, *, with_stand_in=False, after_turn=lambda engine: None, **options):
    """Apply each turn's objects, and let enough time pass for retries to be skipped."""
    seen = {True: [], False: []}
    for accelerators, states in seen.items():
        engine = Engine(accelerators=accelerators, finish_by_duration=True, on_warning=lambda _: None, **options)
        if with_stand_in:
            engine.core.start_stand_in()
        engine.apply(nodes(), [make_queue(name).obj() for name in "xyz"])
        for objects in turns:
            engine.apply(objects)
            for seconds in (5, 125):
                engine.run_until(engine.now + seconds * SECOND)
                starts = {key: (pod.node_name, pod.status.start_time) for key, pod in engine.cluster.pods.items()}
                states += [starts, sorted(engine.evicted)]
                after_turn(engine)
        assert engine.core.has_run
    for fast, plain in zip(*seen.values(), strict=True):
        assert fast == plain


# --- several queues ---------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["Capacity-backoff-0"])
@pytest.mark.parametrize("seed", seeds(4, 60))
@pytest.mark.parametrize("retry", ["backoff", "on-release"])
@pytest.mark.parametrize("sort", ["Capacity", "Proportion", "Reclaim"])
def test_queues_with_guarantees_preempt_alike(sort, retry, seed):
    draw = Random(seed)
    owner = draw.choice("xyz")
    spare = make_node("spare").capacity(cpu=64, gpu=400, pods=110).obj()  # so that no queue is at its limit
    low = [make_pods(2, f"low{at}").in_queue(owner).requests(gpu=4).node(f"n{at}").obj() for at in range(2)]
    first, second = turns_of(draw, priorities=(5,), sizes=(4,), racks=("a",))
    first += [each for at in range(3) for each in job(draw, f"k{at}", priorities=(5,), sizes=(4,), racks=("a",))]

    def queues(guarantee):
        return [make_queue(name).deserved(gpu=100).guarantee(gpu=guarantee).obj() for name in "xyz"]

    turns = [[spare, *queues(16), *low[0], *low[1], *first], [*queues(draw.choice((4, 16))), *second]]
    assert_equal_engines(turns, policy="drf", retry=retry, plugins=[sort, "Priority", "DefaultPreemption"])


@pytest.mark.parametrize("seed", seeds(3, 30))
def test_the_stand_in_for_kai_preempts_alike(seed):
    def for_kai(objects):
        own = {"labels": {KAI_QUEUE: draw.choice("xyz")}, "priority_class_name": draw.choice(("", "high"))}
        return [evolve(each, scheduler_name=STAND_IN, **own) if hasattr(each, "spec") else each for each in objects]

    draw = Random(seed)
    low = [make_pods(2, f"low{at}").label(KAI_QUEUE, "x").requests(gpu=4).node(f"n{at}").obj() for at in range(2)]
    shapes = SHAPES if seed % 3 == 2 else ("gang",)
    jobs = [for_kai(job(draw, f"j{at}", priorities=(5,), sizes=(4,), racks=("a",), shapes=shapes)) for at in range(8)]
    assert_equal_engines([[each for objects in low + jobs for each in objects]], with_stand_in=True)


# --- pods that differ in one field ------------------------------------------------------------------------------------


class ByRack:
    """A Filter whose columns ask it about one node of each rack."""

    locality = "node"

    def __init__(self, args, handle):
        self.clock = handle.clock

    def allows(self, pod, rack):
        return True

    def filter(self, state, pod, node):
        return None if self.allows(pod, node.labels["rack"]) else unschedulable("another rack")

    def columns(self, pod, table):
        racks = table.classes.by_labels(("rack",))
        return Columns(filter=filter_by_class(racks, lambda node: ByRack.filter(self, None, pod, node)))


ODD_VALUES = {
    "annotations": {DURATION: "100s", "odd": "yes"},
    "labels": {"odd": "yes"},
    "priority": 1,
    "priority_class_name": "odd",
    "preemption_policy": "Never",
}


@pytest.mark.quick(only=["annotations-None-0"])
@pytest.mark.parametrize("seed", seeds(2, 30))
@pytest.mark.parametrize("usual_key", [None, "usual"])
@pytest.mark.parametrize("field", ODD_VALUES)
def test_a_column_key_may_read_any_field(field, usual_key, seed):
    class OddPodsInB(ByRack):
        def allows(self, pod, rack):
            return rack == "b" or getattr(pod, field) != ODD_VALUES[field]

        def column_key(self, pod, table):
            return usual_key if self.allows(pod, "a") else "odd"

        def column_version(self, table):
            return 0

    def varied(obj):
        may_differ = hasattr(obj, "spec") and (obj.group_key is None or field in ("annotations", "labels"))
        return evolve(obj, **{field: ODD_VALUES[field]}) if may_differ and draw.random() < 0.4 else obj

    draw = Random(seed)
    first, second = turns_of(draw, sizes=(1, 2, 4))
    first += make_pods(6, "lone").requests(cpu=8).obj()
    assert_equal_engines([list(map(varied, first)), list(map(varied, second))], plugins=[OddPodsInB])


class AvoidsNoisyPods:
    locality = "node"
    refusal = unschedulable("a noisy pod runs here")

    def filter(self, state, pod, node):
        return self.refusal if any("noisy" in each.annotations for each in node.pods.values()) else None

    def columns(self, pod, table):
        def passes(row):
            return self.filter(None, pod, table.infos[row]) is None

        def mask():
            return np.array([passes(row) for row in range(len(table.names))])

        return Columns(filter=FilterColumn(mask, lambda rows: [(self.refusal, rows[~mask()[rows]])], test=passes))


@pytest.mark.parametrize("seed", seeds(2, 30))
def test_a_column_may_read_the_annotations_of_running_pods(seed):
    def make_one_noisy(engine):
        noisy = Random(seed + engine.now).randrange(len(RACKS))
        for at in range(len(RACKS)):
            pod = engine.cluster.pods[f"default/agent{at}-0"]
            engine.apply(evolve(pod, annotations={"noisy": "yes"} if at == noisy else {}))

    first, second = turns_of(Random(seed), sizes=(8,), priorities=(0,), racks=("",))
    first += [make_pods(1, f"agent{at}").node(f"n{at}").obj()[0] for at in range(len(RACKS))]
    assert_equal_engines([first, second], after_turn=make_one_noisy, plugins=[AvoidsNoisyPods])


# --- subclasses -------------------------------------------------------------------------------------------------------


def refuse_n0(self, state, pod, node):
    return unresolvable("under repair") if node.name == "n0" else None


def prefer_last(self, state, pod, node):
    return 33 * int(node.name[1])


def reverse(self, state, pod, nodes, scores):
    scores[:] = [33 * int(node.name[1]) for node in nodes]


def only_rack_b(self, state, pod, nodes):
    return frozenset(("n2", "n3")), None


def prefer_rack_b(self, state, group, placement, assignments):
    return 100 * (2 in placement.rows)


def refuse_some_groups(self, state, group, progress):
    return unschedulable("not this one") if group.group.name[2] in "02" else None


def refuse_some_pods(self, state, pod, nodes):
    return None, unschedulable("not this one") if pod.name[2] in "02" else None


def evict_later(self, preemptor, running):
    return running if self.handle.clock.time > 130 * SECOND + OPENS / 4 else ()


def refuse_large_pods(self, pod, table):
    verdict = unresolvable("too large") if pod.spec.requests.requested.get("nvidia.com/gpu") > 4 else None
    return Columns(filter=filter_by_class(table.classes.by_labels(()), lambda _: verdict))


def refuse_large_pod(self, state, pod, node):
    return unresolvable("too large") if pod.spec.requests.requested.get("nvidia.com/gpu") > 4 else None


SUBCLASSES = {
    "filter": (ByRack, {"filter": refuse_n0}, {}),
    "pre_filter": (ByRack, {"pre_filter": only_rack_b}, {}),
    "score": (NodeResourcesFit, {"score": prefer_last}, {}),
    "normalize_score": (TaintToleration, {"normalize_score": reverse}, {}),
    "score_placement": (NodeResourcesFit, {"score_placement": prefer_rack_b}, {}),
    "placement_feasible": (GangScheduling, {"placement_feasible": refuse_some_groups}, {}),
    "victims": (DefaultPreemption, {"victims": evict_later}, {"config": disabling("DefaultPreemption")}),
    "quota": (Proportion, {"pre_filter": refuse_some_pods}, {"policy": "drf"}),
    "volumes": (VolumeRestrictions, {"pre_filter": only_rack_b, "filter": refuse_n0}, {}),
    "columns": (TaintToleration, {"columns": refuse_large_pods, "filter": refuse_large_pod}, {}),
}


@pytest.mark.parametrize("seed", seeds(3, 30))
@pytest.mark.parametrize(("base", "methods", "options"), SUBCLASSES.values(), ids=SUBCLASSES)
def test_the_override_of_a_subclass_counts(base, methods, options, seed):
    subclass = type("Mine", (base,), {"name": "Mine", **methods})
    assert_equal_engines(turns_of(Random(seed)), plugins=[subclass], **options)


# --- disabled plugins -------------------------------------------------------------------------------------------------


@pytest.mark.quick(only=["GangScheduling-backoff-0"])
@pytest.mark.parametrize("seed", seeds(2, 20))
@pytest.mark.parametrize("retry", ["backoff", "on-release"])
@pytest.mark.parametrize(
    "name", ["GangScheduling", "NodeResourcesFit", "NodeAffinity", "DefaultPreemption", "PodGroupPodsCount"]
)
def test_a_default_plugin_may_be_disabled(name, retry, seed):
    draw = Random(seed)
    turns = turns_of(draw, priorities=(0, 5) if seed % 2 else (0,))
    assert_equal_engines(turns, config=disabling(name), retry=retry)


# --- refusals that expire ---------------------------------------------------------------------------------------------


class OpensLater(ByRack):
    def allows(self, pod, rack):
        return rack == "b" or self.clock.time >= OPENS

    def refusal_expires(self, pods, after):
        return OPENS if after < OPENS else None


def is_open(self, *_):
    return self.clock.time >= OPENS


def until_it_opens(self, pod, table):
    was_open = is_open(self)
    return evolve(ByRack.columns(self, pod, table), guard=lambda: is_open(self) == was_open)


DECLARATIONS = {
    "columns": {},
    "guard": {"columns": until_it_opens},
    "column_key": {"column_key": is_open, "column_version": is_open},
    "sign_pod": {"columns": None, "sign_pod": lambda self, pod: ()},
    "stateless": {"columns": None, "stateless": True},
}


@pytest.mark.quick(only=["columns-backoff-0", "guard-on-release-0"])
@pytest.mark.parametrize("seed", seeds(2, 20))
@pytest.mark.parametrize("retry", ["backoff", "on-release"])
@pytest.mark.parametrize("declared", DECLARATIONS.values(), ids=DECLARATIONS)
def test_no_refusal_outlasts_its_expiry(declared, retry, seed):
    first, second = turns_of(Random(seed))
    first += [make_pods(1, f"low{at}").requests(cpu=64).node(f"n{at}").obj()[0] for at in range(2)]
    first += make_pods(1, "urgent").requests(cpu=64).priority(9).node_selector("rack", "a").obj()
    assert_equal_engines([first, second], plugins=[type("Mine", (OpensLater,), declared)], retry=retry)
