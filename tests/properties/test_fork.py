"""Fork, pickle or save at any step of a random story: parent and copy then decide like a core that never forked."""

import json
import pickle
from random import Random

import pytest

from gangsched import Engine, Host
from gangsched.checkpoint.codec import decode, encode
from gangsched.config.policies import POLICIES
from gangsched_framework.durations import DURATION
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_node, make_pod_group, make_pods
from tests import budget
from tests.properties.cores import draw_cores, small_limits
from tests.properties.fair_story import FAIR_RULES, TIERS, FairStory, fair_cores
from tests.properties.objects import Variety, one_in
from tests.properties.same import assert_same_state, spelled
from tests.properties.story import RULES, Story

WAYS = {
    "fork": lambda state: state,
    "pickle": lambda state: pickle.loads(pickle.dumps(state)),
    "save": lambda state: decode(json.loads(json.dumps(encode(state)))),
}


def put(story, at, core):
    host = Host(core)
    host.bind_call, host.evict = story._answer_of(host), story._leave
    story.cores[at : at + 1], story.hosts[at : at + 1] = [core], [host]


def tell(story, new_core, rules, way, rng, steps):
    """Core 0 never forks. Cores 1 and 2 are replaced by copies of each other; the story compares all three."""
    put(story, 1, new_core())
    put(story, 2, new_core())
    for _ in range(3):
        story.a_node_appears(rng)
    with small_limits():
        for _ in range(steps):
            rng.choice(rules)(story, rng)
            if not story.stage and one_in(rng, 8):
                parent, copy = rng.choice((1, 2)), new_core()
                copy.restore_state(WAYS[way](story.cores[parent].export_state()))
                assert_same_state(story.core, copy)
                put(story, 3 - parent, copy)
                story.count("copies")
            story.check()
    return story.counts


def plain_story(way, seed, steps):
    def new_core():
        return draw_cores(Random(seed), oracle=False)[0]

    rng = Random(f"{way}:{seed}")
    return tell(Story([new_core()], Variety.draw(rng), period=10), new_core, RULES, way, rng, steps)


def fair_story(way, tiers, seed, steps):
    rng = Random(f"{way}:{tiers}:{seed}")
    story = FairStory(tiers, Variety.draw(rng))
    story.period = 10
    return tell(story, lambda: fair_cores(tiers, oracle=False)[0], FAIR_RULES, way, rng, steps)


@pytest.mark.parametrize("way", ["fork", *(pytest.param(way, marks=pytest.mark.slow) for way in ("pickle", "save"))])
def test_copies_decide_like_a_core_that_never_forked(way):
    counts = [plain_story(way, seed, 120) for seed in range(budget.steps(2, 4))]
    assert all(sum(each.get(what, 0) for each in counts) > 3 for what in ("copies", "cycles", "bindings"))


@pytest.mark.quick(only=["hdrf"])
@pytest.mark.parametrize("tiers", ["proportion", "capacity tree", "hdrf"])
def test_copies_under_fair_sharing(tiers):
    assert fair_story("save", tiers, 0, 100)["copies"]


def job(rng, name, now):
    size, queue = rng.choice((1, 1, 2, 3)), rng.choice("ab")
    pods = make_pods(size, name).requests(cpu=rng.choice((1, 2, 4, 5))).created(now).annotation(QUEUE_NAME, queue)
    pods = pods.annotation(DURATION, f"{rng.randrange(1, 200)}s")
    if one_in(rng, 4):
        pods = pods.host_port(80)
    if size == 1:
        return pods.priority(rng.choice((0, 0, 5))).obj()
    group = make_pod_group(name).min_count(size).created(now).annotation(QUEUE_NAME, queue)
    return [group.obj(), *pods.in_group(name).obj()]


def job_story(seed, steps, path, **options):
    """Jobs come and go on whole engines. The first never forks; the other two are a parent and its copy."""
    rng, engines, pods = Random(seed), [Engine(**options), Engine(**options)], []

    def everywhere(call, *arguments):
        return [call(engine, *arguments) for engine in engines]

    nodes = [make_node(f"n{i}").capacity(cpu=4, pods=9).obj() for i in range(4)]
    everywhere(Engine.apply, Queue("a"), Queue("b", weight=2), *nodes[:3])
    for step in range(steps):
        first, what = engines[0], rng.choice(("job", "job", "end", "again", "node", "time", "time", "step", "copy"))
        if what == "job":
            everywhere(Engine.apply, *(objects := job(rng, f"j{step}", first.now)))
            pods.append(objects[-1])
        elif what == "end" and first.bindings:
            everywhere(Engine.delete, first.core.pod(rng.choice(list(first.bindings))))
        elif what == "again" and pods:
            everywhere(Engine.apply, rng.choice(pods))
        elif what == "node":
            everywhere(rng.choice((Engine.apply, Engine.delete)), nodes[3])
        elif what == "time":
            everywhere(Engine.run_until, first.now + rng.choice((0, 1, 9)) * 10**9)
        elif what == "step" and not options.get("idle"):  # a copy runs some retries that the first one skips
            reports = [report and spelled(report) for report in everywhere(Engine.step)]
            assert all(report == reports[0] for report in reports)
        elif what == "copy":
            parent = rng.choice(engines[1:])
            engines[1:] = parent, parent.fork() if one_in(rng, 2) else parent.save(path) or Engine.load(path)
        assert all((engine.bindings, engine.evicted) == (first.bindings, first.evicted) for engine in engines)
    assert all(engine.queue_state() == first.queue_state() for engine in engines)
    assert all(engine.shares() == first.shares() for engine in engines)


@pytest.mark.quick(only=["easy-0"])
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(6, 9))])
@pytest.mark.parametrize("policy", [*POLICIES, None])
def test_copies_under_each_policy_and_with_skipped_retries(policy, seed, tmp_path):
    job_story(f"{policy}:{seed}", 100 if seed else 40, tmp_path / "engine", policy=policy, idle=policy is None)


@pytest.mark.slow
@pytest.mark.parametrize("way", ["fork", "save"])
@pytest.mark.parametrize("seed", range(10, 17))
def test_long_stories(way, seed):
    assert plain_story(way, seed, 300)["copies"]
    assert fair_story(way, list(TIERS)[seed % len(TIERS)], seed, 150)["copies"]
