"""A replay can be stopped at any time: a look changes nothing, and its engine goes on as the replay does."""

import random
from itertools import groupby

import pytest

from gangsched import Engine, engine_at, replay_trace
from gangsched.engine.model.decisions import Bind
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods
from tests.budget import seeds

SCHEDULERS = {
    "kube": {"policy": "kube"},
    "fifo": {"policy": "fifo"},
    "drf with Reclaim": {"policy": "drf", "plugins": ["Reclaim"]},
    "volcano": {"policy": "volcano"},
    "kueue": {"policy": "kueue"},
}
TABLES = ("summary", "whole_jobs", "pods", "evictions", "queues", "causes")
END = 4000


def node(name):
    return make_node(name).capacity(gpu=8, pods=110).obj()


def job(draw, name):
    """A gang, or a tree with an optional child. A few never fit, and a few never end."""
    queue, gpus, priority = draw.choice("ab"), draw.choice([1, 2, 4, 4, 8, 8, 9]), draw.choice([0, 0, 10])
    is_tree = draw.random() < 0.3
    root = make_composite_pod_group(name).min_group_count(1) if is_tree else make_pod_group(name).min_count(2)
    root = root.annotation(QUEUE_NAME, queue).priority(priority)
    if draw.random() < 0.9:
        root = root.annotation(DURATION, f"{draw.randrange(20, 300)}s")
    leaves = [f"{name}-x", f"{name}-y"] if is_tree else []
    groups = [make_pod_group(leaf).parent(name).min_count(2).priority(priority).obj() for leaf in leaves]
    pods = (make_pods(2, leaf).requests(gpu=gpus).priority(priority).in_group(leaf).obj() for leaf in leaves or [name])
    return [root.obj(), *groups, *(pod for each in pods for pod in each)]


def story(seed):
    """Events by time, and the options of their replay."""
    draw = random.Random(seed)
    events = {0: [Queue("a"), Queue("b", weight=2), node("n1"), node("n2")]}
    for number in range(10):
        events.setdefault(draw.randrange(400), []).extend(job(draw, f"job{number}"))
    events.setdefault(draw.randrange(400), []).append(node("late"))
    options = {"grace": draw.choice([0, 15]), "evicted": draw.choice(["restart", "resume"]), "quiet": True}
    return draw, dict(sorted(events.items())), options


def trace_of(events):
    return [{"gangsched_trace": 1}, *({"t": time, "add": objects} for time, objects in events.items())]


def binds_of(engine):
    binds = []
    engine.on_report.append(
        lambda report: binds.extend(
            (report.time, each.pod, each.node) for each in report.decisions if isinstance(each, Bind)
        )
    )
    return binds


def steps_of(shares):
    """The shares as a step function: each time at which they change, with its rows. A look may add an equal sample."""
    steps = []
    for time, rows in groupby(shares, key=lambda row: row["time"]):
        state = [row | {"time": None} for row in rows]
        if not steps or state != steps[-1][1]:
            steps.append((time, state))
    return steps


@pytest.mark.quick(only=["0-fifo"])
@pytest.mark.parametrize("scheduler", SCHEDULERS)
@pytest.mark.parametrize("seed", seeds(4, 60))
def test_a_function_that_only_looks_changes_no_figure(seed, scheduler):
    draw, events, options = story(seed)
    options |= SCHEDULERS[scheduler] | {"causes": True, "until": draw.choice([None, END])}
    times = {0, draw.choice(list(events)), *(draw.randrange(600_000) / 1000 for _ in range(4)), 30, END}
    seen = []

    def look(engine):
        seen.append(engine.now)
        engine.why(), engine.shares(), engine.queue_state(), dict(engine.cluster.jobs), engine.fork()

    plain = replay_trace(trace_of(events), **options)
    looked = replay_trace(trace_of(events), at=dict.fromkeys(times, look), **options)
    assert seen == [round(time * SECOND) for time in sorted(times)]
    for table in TABLES:
        assert getattr(looked, table) == getattr(plain, table), table
    assert steps_of(looked.shares) == steps_of(plain.shares)


@pytest.mark.quick(only=["0-volcano"])
@pytest.mark.parametrize("scheduler", SCHEDULERS)
@pytest.mark.parametrize("seed", seeds(4, 60))
def test_an_engine_that_is_fed_the_later_events_binds_as_the_unbroken_replay(seed, scheduler, tmp_path):
    draw, events, options = story(seed)
    options |= SCHEDULERS[scheduler]
    moment, watched = draw.choice([draw.randrange(400), draw.choice(list(events))]), []
    replay_trace(trace_of(events), until=END, on_start=lambda engine: watched.append(binds_of(engine)), **options)
    engine = engine_at(trace_of(events), moment, **options)
    if seed % 2:
        engine.save(tmp_path / "moment.json")
        engine = Engine.load(tmp_path / "moment.json", plugins=options.get("plugins", ()))
    binds = binds_of(engine)
    for time, objects in events.items():
        if time > moment:
            engine.run_until(time * SECOND, lambda objects=objects: engine.apply(objects))
    engine.run_until(END * SECOND)
    assert binds == [each for each in watched[0] if each[0] > moment * SECOND]
