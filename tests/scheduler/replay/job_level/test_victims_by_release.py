"""Under each release, the job-level path evicts whom the engine evicts. GANGSCHED_SEEDS=A:B runs other seeds."""

import os
import random

import pytest

from gangsched import make_composite_pod_group, make_node, make_pod_group, make_pods, replay_trace
from gangsched.replay.job_level.events import reader
from gangsched_framework.durations import DURATION
from tests.properties.test_job_level_events import path_of_equal_replay
from tests.properties.test_job_level_ranked import RANKED

SEEDS = range(*map(int, os.environ.get("GANGSCHED_SEEDS", "0:8").split(":")))


def cluster(nodes):
    added = [make_node(f"n{number}").capacity(gpu=8, pods=110).obj() for number in range(1, nodes + 1)]
    return [{"gangsched_trace": 1}, {"t": 0, "add": added}]


def with_pods(group, name, *, pods, gpus, priority):
    members = make_pods(pods, name).in_group(name).requests(gpu=gpus).priority(priority)
    return [group.min_count(pods).priority(priority).obj(), *members.obj()]


def gang(name, mode, *, pods=1, gpus=8, priority=0, duration="100s"):
    group = make_pod_group(name).disruption(mode).annotation(DURATION, duration)
    return with_pods(group, name, pods=pods, gpus=gpus, priority=priority)


def tree(name, *, gangs, gpus, priority, duration):
    root = make_composite_pod_group(name).min_group_count(gangs).disruption("all").annotation(DURATION, duration)
    objects = [root.priority(priority).obj()]
    for child in (f"{name}-{number}" for number in range(gangs)):
        group = make_pod_group(child).parent(name).disruption("all")
        objects += with_pods(group, child, pods=1, gpus=gpus, priority=priority)
    return objects


@pytest.mark.parametrize(("release", "node"), [("1.38", "n2"), ("1.37", "n1")])
def test_a_lone_member_is_cheaper_than_a_group_of_one_only_in_1_38(release, node, monkeypatch):
    monkeypatch.setattr(reader, "FEWEST_JOBS", 1)
    jobs = [gang("whole", "all"), gang("lone", "single"), gang("urgent", "all", priority=5)]
    trace = cluster(2) + [{"t": time, "add": job} for time, job in enumerate(jobs)]
    replay = replay_trace(trace, policy="fifo", plugins=RANKED, emulated_version=release, quiet=True)
    assert replay.summary["path"] == "job-level"
    assert replay.bindings["default/urgent-0"] == node


@pytest.mark.quick(only=["1.38-0"])
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("release", ["1.38", "1.37"])
def test_bursts_of_gangs_trees_and_lone_members_give_the_engines_outputs(release, seed, monkeypatch):
    """Many jobs come at once, so that victims tie, and nominated jobs lose their nodes to higher priorities."""
    draw = random.Random(seed)
    trace = cluster(draw.choice([2, 3, 4]))
    for number in range(24):
        name = f"job{number}"
        shared = {
            "gpus": draw.choice([1, 2, 4, 4, 8]),
            "priority": draw.randrange(3) + number // 6,
            "duration": draw.choice(["10s", "30s", "100s"]),
        }
        forms = [
            gang(name, "single", **shared),
            gang(name, "all", pods=draw.choice([1, 1, 2, 3]), **shared),
            tree(name, gangs=draw.choice([1, 2]), **shared),
        ]
        trace.append({"t": 10 * (number // 5), "add": draw.choice(forms)})
    options = {"policy": draw.choice(["fifo", "drf"]), "plugins": draw.choice([RANKED, RANKED[1:]])}
    assert path_of_equal_replay(trace, monkeypatch, emulated_version=release, **options) == "job-level"
