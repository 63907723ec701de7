"""A tree whose children have clocks is as late as its last child. ``tests/properties/test_delay.py`` has more trees."""

import json

import pytest

from gangsched import Recorder, compare, replay_trace, to_manifest
from tests.scheduler.cli.command import gangsched
from tests.scheduler.host.time.trees import cluster, composite, gang, nodes

PARTS = ("delay_queued", "delay_below_full_size", "delay_redone")


def tree(minimum, **durations):
    return [composite("t", minimum), *(obj for name, time in durations.items() for obj in child(name, time))]


def child(name, duration):
    return gang(name, duration, parent="t")


def evict(name):
    return lambda engine: engine.evict(f"{name}-0")


def apply(*objects):
    return lambda engine: engine.apply(*objects)


def delete(name):
    return lambda engine: engine.delete(name)


def parts_of(node_count, objects, steps, until=None):
    """Take each step at its minute, and return the parts of the tree's delay in minutes."""
    engine = cluster(node_count)
    recorder = Recorder(engine)
    engine.apply(objects)
    for minute, step in steps.items():
        engine.run_until(f"{minute}m", lambda step=step: step(engine))
        recorder.result()  # which must not count anything twice
    engine.run() if until is None else engine.run_until(f"{until}m")
    (job,) = (each for each in recorder.result().whole_jobs if each["name"] == "t")
    assert job["delay"] == sum(job[name] for name in PARTS)
    return tuple(job[name] / 60 for name in PARTS)


TRAINING = tree(2, trainer="10h", rollouts="1h")
SEARCH = tree(1, a="1h", b="1h", c="1h", d="1h")
LIVES = {
    "the long child restarts after the short one": (2, TRAINING, {540: evict("trainer")}, None, (0, 0, 540)),
    "it restarts beside the short one": (2, TRAINING, {30: evict("trainer")}, None, (0, 0, 30)),
    "the short one restarts and ends in time": (2, TRAINING, {50: evict("rollouts")}, None, (0, 0, 0)),
    "it restarts and ends last": (2, tree(2, a="1h", b="50m"), {40: evict("b")}, None, (0, 0, 30)),
    "trials run two at a time": (2, SEARCH, {}, None, (0, 60, 0)),
    "a waiting trial is deleted": (2, SEARCH, {10: delete("podgroup/d")}, None, (0, 60, 0)),
    "a running tree has its delay so far": (2, TRAINING, {120: evict("trainer")}, 150, (0, 0, 120)),
    "trials still wait": (2, SEARCH, {}, 30, (0, 30, 0)),
    "they starve beside a longer child": (1, tree(1, a="5h", b="1h"), {}, 120, (0, 0, 0)),
    "the last trial loses its node and still waits": (
        2,
        tree(1, a="1h", b="10h"),
        {540: lambda engine: [engine.drain(node) for node in ("n0", "n1")]},
        600,
        (0, 0, 540),
    ),
    "the tree is deleted while trials wait": (2, SEARCH, {30: delete("compositepodgroup/t")}, None, (0, 30, 0)),
    "a child gets a new pod later": (
        2,
        TRAINING,
        {20: delete("pod/trainer-0"), 30: apply(child("trainer", "10h")[1])},
        None,
        (0, 0, 20),
    ),
    "two stages add up": (
        1,
        tree(1, a="1h"),
        {10: evict("a"), 90: apply(child("b", "1h")), 110: evict("b")},
        None,
        (0, 0, 30),
    ),
    # In these, the delay is the mean over the pods. Half of them wait for two hours, or redo 20 minutes.
    "a search is refilled": (1, tree(1, a="1h", b="1h"), {60: apply(child("c", "1h"))}, None, (0, 60, 0)),
    "a sibling is endless": (2, tree(2, a="1h", b=""), {20: evict("a")}, 100, (0, 0, 10)),
}


@pytest.mark.quick(every=1)
@pytest.mark.parametrize("life", LIVES)
def test_the_parts_of_a_trees_delay(life):
    *story, parts = LIVES[life]
    assert parts_of(*story) == parts


def written(path, objects):
    events = [{"gangsched_trace": 1}, {"t": 0, "add": [to_manifest(obj) for obj in (*nodes(2), *objects)]}]
    path.write_text("".join(f"{json.dumps(event)}\n" for event in events))
    return str(path)


def test_time_queued_beside_a_longer_child_is_no_delay_also_in_a_comparison(tmp_path):
    """The rollouts lose their node for two hours, in which the tree lacks its minimum. It still ends in time."""
    trace = written(tmp_path / "t.jsonl", TRAINING)
    outages = [{"node": "n0", "down": "30m", "up": "150m"}]
    replay = replay_trace(trace, policy="fifo", failures=outages, out=tmp_path / "run", quiet=True)
    (job,) = replay.whole_jobs
    assert (job["finished"], job["queued"], job["delay_queued"], job["delay"]) == (36_000, 7200, 0, 0)
    result = compare(runs={"live": replay, "read": tmp_path / "run"})
    assert [(row["queued_mean"], row["delay_queued_mean"]) for row in result.table] == [(7200, 0)] * 2
    assert not result.runs[1].warnings


def test_why_gives_the_same_delay_below_full_size(tmp_path):
    text = gangsched("replay", written(tmp_path / "t.jsonl", SEARCH), "--policy", "fifo", "--why", "t").stdout
    assert "is as late as its last child" in text
    assert text.rstrip().endswith("ran below full size for 1h, which adds 1h to its delay.")
