"""A job that finishes is late by exactly its delay, whatever has happened to it.

That holds for a job that runs as a whole, and for a tree whose children have clocks and arrive together.
"""

from collections import Counter
from random import Random

import pytest

from gangsched import replay_trace
from gangsched_framework.durations import DURATION
from gangsched_framework.objects import QUEUE_NAME
from tests.budget import seeds
from tests.scheduler.replay.traces import HEADER, add, composite, group, node, pod

GPU, VOLCANO = "nvidia.com/gpu", "scheduling.volcano.sh/v1beta1"
POLICIES = [
    {"policy": "kube"},
    {"policy": "drf", "plugins": ["Reclaim"]},
    {"policy": "proportion", "plugins": ["Reclaim"]},
    {"policy": "fifo"},
]
AFTER_EVICTIONS = [{}, {"evicted": "resume"}, {"checkpoint": 25}, {"restart_cost": 7}, {"evicted": "lost"}]


def job(pick, name, resource, children=None):
    """An elastic gang, or a tree with optional children. Its root has the duration."""
    priority, children = pick((0, 0, 0, 5)), children or pick((0, 2, 3))
    sizes = {f"{name}-{at}": pick((1, 2)) for at in range(children)} or {name: pick((1, 3, 5))}
    objects = [composite(name, pick(range(1, children + 1)))] if children else []
    for gang, size in sizes.items():
        objects.append(group(gang, pick(range(1, size + 1)), name if children else ""))
        objects += [pod(f"{gang}-p{at}", "1", gang) for at in range(size)]
    objects[0]["metadata"]["annotations"] = {DURATION: f"{pick((40, 90, 200))}s", QUEUE_NAME: pick("ab")}
    for obj in objects:
        obj["spec"]["priority"] = priority
        if obj["kind"] == "Pod":
            obj["spec"]["containers"][0]["resources"] = {"limits": {resource: 1}}
    return objects


def tree_of_timed_children(pick, name, resource):
    """A tree whose root has no duration. Its children differ in theirs, and may be elastic or optional."""
    root, *others = job(pick, name, resource, children=pick((2, 3, 4)))
    del root["metadata"]["annotations"][DURATION]
    for obj in others:
        if obj["kind"] == "PodGroup":
            obj["metadata"]["annotations"] = {DURATION: f"{pick((20, 40, 90, 200))}s"}
    return [root, *others]


def pause(time, name, seconds):
    """The events by which a node is not Ready for a while."""
    for at, ready in ((time, "False"), (time + seconds, "True")):
        updated = node(name, "3", **{GPU: "3"})
        updated["status"]["conditions"] = [{"type": "Ready", "status": ready}]
        yield {"t": at, "update": updated}


def story(seed, job=job, after_evictions=AFTER_EVICTIONS):
    pick = Random(seed).choice
    resource = pick((GPU, GPU, "cpu"))
    events = [HEADER, *(add(0, node(f"n{at}", "3", **{GPU: "3"})) for at in range(3))]
    events += [add(0, {"apiVersion": VOLCANO, "kind": "Queue", "metadata": {"name": name}}) for name in "ab"]
    events += [add(17 * at, obj) for at in range(10) for obj in job(pick, f"j{at}", resource)]
    outages = [{"node": f"n{pick(range(3))}", "down": down, "up": down + pick((5, 40))} for down in (60, 150)]
    options = POLICIES[seed % len(POLICIES)] | after_evictions[seed % len(after_evictions)]
    options["grace"] = pick((0, 10))
    events += pause(200, f"n{pick(range(3))}", pick((15, 70)))
    return replay_trace(events, failures=outages, queues=[], quiet=True, **options)


def check(jobs):
    assert any(each["outcome"] == "succeeded" for each in jobs)
    for each in jobs:
        parts = each["delay_queued"], each["delay_below_full_size"], each["delay_redone"]
        assert each["delay"] == pytest.approx(sum(parts))
        assert each["wait"] is None or each["wait"] <= each["delay_queued"] <= each["queued"]
        assert 0 <= each["delay_below_full_size"] <= each["below_full_size"]
        if each["outcome"] == "succeeded":
            assert each["delay"] == pytest.approx(each["completion"] - each["duration"], abs=1e-6), each


@pytest.mark.quick(seeds=[5])
@pytest.mark.parametrize("seed", seeds(20, 200))
def test_the_delay_is_the_completion_less_the_duration(seed):
    jobs = story(seed).whole_jobs
    check(jobs)
    assert all(each["delay_queued"] == each["queued"] for each in jobs)


@pytest.mark.quick(seeds=[0, 1])
@pytest.mark.parametrize("seed", seeds(12, 200))
def test_a_tree_is_as_late_as_its_last_child(seed):
    # A lost child would never end, but its duration would still be the tree's.
    jobs = story(seed, tree_of_timed_children, AFTER_EVICTIONS[1:4] if seed % 2 else AFTER_EVICTIONS[:1]).whole_jobs
    assert all(each["outcome"] == "succeeded" for each in jobs)
    check(jobs)


def test_the_stories_have_every_part_of_the_delay():
    replays, parts = [story(seed) for seed in range(5)], Counter()
    for replay in replays:
        check(replay.whole_jobs)
        finished = [each for each in replay.whole_jobs if each["outcome"] == "succeeded"]
        parts.update(name for each in finished for name in each if name.startswith("delay_") and each[name])
    assert min(parts["delay_below_full_size"], parts["delay_redone"]) >= 3
    assert any(row["reclaims_for"] for replay in replays for row in replay.evictions)


@pytest.mark.quick(seeds=[1])
@pytest.mark.parametrize("seed", seeds(8, 60))
def test_that_holds_for_a_table_under_every_scheduler(seed):
    pick = Random(seed).choice
    choices = {"duration": (40, 90, 200), "pods": (2, 4), "minimum": (1, 2), "priority": (0, 0, 5), "queue": "ab"}
    rows = [{"submit": 15 * at, **{name: pick(each) for name, each in choices.items()}} for at in range(10)]
    rows = [row | {"gpus": 2 * row["pods"]} for row in rows]
    policy = ("kube", "volcano", "kueue", "srtf")[seed % 4]
    options = pick(AFTER_EVICTIONS) | {"gangs": pick(("tree", "flat")), "grace": pick((0, 10))}

    check(replay_trace(rows, "2x8gpu", policy=policy, mtbf=400, repair=20, quiet=True, **options).whole_jobs)
