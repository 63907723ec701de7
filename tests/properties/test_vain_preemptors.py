"""Skipping the retries that cannot succeed even by preemption changes no decision. GANGSCHED_SEEDS=A:B runs others."""

import os
from random import Random
from string import ascii_lowercase

import pytest
from attrs import evolve

from benchmarks.switches import OFF
from gangsched import (
    Engine,
    make_composite_pod_group,
    make_node,
    make_pod,
    make_pod_group,
    make_pods,
    make_queue,
    replay_trace,
    to_manifest,
)
from tests.budget import seeds
from tests.properties.retries import without_retries

RANKED = ["Priority", "DefaultPreemption"]
QUEUE, DURATION = "scheduling.volcano.sh/queue-name", "gangsched.dev/duration"
TABLES = ("summary", "jobs", "whole_jobs", "pods", "evictions", "queues", "shares", "causes")
SETUPS = [
    {"policy": "proportion", "plugins": RANKED},
    {"policy": "drf", "plugins": RANKED},
    {"policy": "fifo", "plugins": RANKED},
    {"policy": "proportion", "plugins": ["DefaultPreemption"]},
    {"policy": "drf", "plugins": ["DefaultPreemption"]},
    {"policy": "drf", "plugins": [*RANKED, "Capacity"]},
    {"policy": "kube", "retry": "on-release"},
]


def chosen_seeds(quick, total):
    given = os.environ.get("GANGSCHED_SEEDS")
    return range(*map(int, given.split(":"))) if given else seeds(quick, total)


def random_name(draw):
    return "".join(draw.choices(ascii_lowercase, k=6))


def random_node(draw, rack):
    return make_node(random_name(draw)).capacity(gpu=draw.choice([8, 8, 4]), pods=110).label("rack", rack).obj()


def random_cluster(draw):
    """Return the nodes and the queues."""
    nodes = [random_node(draw, f"r{at // 2}") for at in range(draw.choice([3, 4, 5]))]
    queues = [make_queue(name).weight(draw.choice([1, 2])) for name in "abc"]
    queues[0] = queues[0].capability(gpu=draw.choice([8, 12, 100]))
    if draw.random() < 0.2:
        queues[1] = queues[1].guarantee(gpu=4)
    return nodes, [queue.obj() for queue in queues]


def random_gang(draw, name):
    """Return the builders of a group and its pods. Some of the pods may be optional."""
    count = draw.choice([1, 2, 2, 3])
    group = make_pod_group(name).min_count(draw.choice([count, count, 1])).disruption(draw.choice(["all", "single"]))
    if draw.random() < 0.25:
        group = group.topology("rack")
    return group, make_pods(count, name).requests(gpu=draw.choice([1, 2, 4, 4, 8])).in_group(name)


def random_job(draw):
    """Return the objects of a lone pod, a gang or an elastic tree, with the root first."""
    name = random_name(draw)
    kind = draw.choice(["pod", "gang", "gang", "tree"])
    if kind == "pod":
        pod = make_pod(name).requests(gpu=draw.choice([1, 2, 4, 8]))
        if draw.random() < 0.1:
            pod = pod.label("app", "shy").anti_affinity("rack", {"app": "shy"})
        builders = [pod]
    elif kind == "gang":
        builders = list(random_gang(draw, name))
    else:
        builders = [make_composite_pod_group(name).min_group_count(draw.choice([1, 1, 2]))]
        for _ in range(draw.choice([2, 3])):
            group, pods = random_gang(draw, random_name(draw))
            builders += [group.parent(name), pods]
    seconds = draw.choice([10, 30, 12.25, 47.5, 90.001])
    builders[0] = builders[0].in_queue(draw.choice("aabc")).annotation(DURATION, f"{seconds}s")
    priority = draw.choice([0, 1, 5, 5, 9])
    policy = "Never" if draw.random() < 0.15 else "PreemptLowerPriority"
    objects = []
    for builder in builders:
        built = builder.priority(priority).preemption_policy(policy).obj()
        objects += built if isinstance(built, list) else [built]
    return objects


def random_trace(draw):
    """An overloaded cluster, in which a node may be cordoned or added."""
    nodes, queues = random_cluster(draw)
    events = [{"gangsched_trace": 1}, {"t": 0, "add": [nodes, queues]}]
    now = 0
    for _ in range(24):
        now += draw.choice([0, 0, 0.125, 1.5, 4, 10])
        objects = random_job(draw)
        events.append({"t": now, "add": draw.choice([objects, list(map(to_manifest, objects))])})
        if draw.random() < 0.1:
            events.append({"t": now, "update": evolve(nodes[0], unschedulable=draw.random() < 0.5)})
        if draw.random() < 0.04:
            events.append({"t": now, "add": random_node(draw, "r0")})
    return events


def outputs(events, **options):
    """Return what must not depend on the skipping, and the number of cycles."""
    notes = []
    replay = replay_trace(events, full_engine=True, on_note=notes.append, **options)
    found = without_retries({name: getattr(replay, name) for name in TABLES})
    found |= {"bindings": list(replay.bindings.items()), "warnings": replay.figures.warnings, "notes": notes}
    return found, replay.summary["cycles"]


def random_replay(seed):
    draw = Random(seed)
    options = {
        "grace": draw.choice([0, 2.5, 30, 30]),
        "until": draw.choice([60.5, 150, 400]),
        "causes": draw.random() < 0.3,
        "evicted": draw.choice(["restart", "resume"]),
    }
    return random_trace(draw), SETUPS[seed % len(SETUPS)] | options


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", chosen_seeds(len(SETUPS), 100))
def test_a_replay_equals_that_of_the_plain_engine(seed):
    events, options = random_replay(seed)

    fast, few = outputs(events, **options)
    with OFF["columns"]():  # this turns every accelerator off
        plain, many = outputs(events, **options)

    for name, expected in plain.items():
        assert fast[name] == expected, name
    assert few <= many


def test_the_causes_of_a_tree_whose_first_rack_was_full_equal_those_of_the_plain_engine():
    test_a_replay_equals_that_of_the_plain_engine(77)


def test_the_random_replays_evict_and_have_retries_to_skip():
    events, options = random_replay(0)

    found, few = outputs(events, **options)
    with OFF["jobs that cannot preempt"]():
        _, many = outputs(events, **options)

    assert found["evictions"]
    assert few < many


def in_queue(obj, queue):
    return evolve(obj, annotations={**obj.annotations, QUEUE: queue})


def change_at_random(draw, engine, jobs, queues):
    """Make a change, and perhaps undo it before the next cycle."""
    kind = draw.choice(["submit"] * 5 + ["delete", "delete", "move", "limit", "submit again"])
    is_undone = draw.random() < 0.4
    if kind == "submit" or not jobs:
        jobs.append(random_job(draw))
        engine.apply(jobs[-1])
    elif kind == "limit":
        engine.apply(make_queue("a").capability(gpu=draw.choice([4, 8, 16])).obj())
        if is_undone:
            engine.apply(queues[0])
    elif kind == "move":
        root = engine.core.known(draw.choice(jobs)[0])
        if root is not None:  # a lone pod is gone after its eviction
            engine.apply(in_queue(root, draw.choice("abc")))
            if is_undone:
                engine.apply(root)
    else:
        objects = jobs.pop(draw.randrange(len(jobs)))
        engine.delete([each for each in reversed(objects) if engine.core.known(each) is not None])
        if kind == "submit again":
            jobs.append(objects)
            engine.apply(objects)


def life(seed, *, accelerators, forks):
    """Return the bindings and evictions after each change. With ``forks``, a fork takes over now and then."""
    draw = Random(seed)
    engine = Engine(accelerators=accelerators, **SETUPS[seed % len(SETUPS)])
    nodes, queues = random_cluster(draw)
    engine.apply(nodes, queues)
    jobs, states = [], []
    for step in range(50):
        change_at_random(draw, engine, jobs, queues)
        for _ in range(draw.choice([0, 1])):  # so that some forks begin between two cycles
            engine.step()
        if forks and step % 7 == 6:
            engine = engine.fork()
        engine.run_ready()
        states.append((list(engine.bindings.items()), list(engine.evicted.items())))
    return states


@pytest.mark.quick(only=["0"])
@pytest.mark.parametrize("seed", chosen_seeds(len(SETUPS), 100))
def test_an_engine_and_its_forks_decide_as_the_plain_engine_while_jobs_are_edited(seed):
    plain = life(seed, accelerators=False, forks=False)

    assert life(seed, accelerators=True, forks=False) == plain
    assert life(seed, accelerators=True, forks=True) == plain
