"""A job's size is the most that it asks for at one time, and a job keeps its queue when its name is used again."""

from itertools import permutations

import pytest

from gangsched import replay_trace
from gangsched_framework.durations import DURATION
from gangsched_framework.objects import QUEUE_NAME
from tests.scheduler.replay.traces import HEADER, add, composite, delete, group, node, pod

GPU = "nvidia.com/gpu"


def worker(name, gpus=2, in_group="g", duration="", **spec):
    manifest = pod(name, "1", in_group, duration, **spec)
    manifest["spec"]["containers"][0]["resources"]["limits"] = {GPU: gpus}
    return manifest


def played(*events, policy="fifo"):
    return replay_trace([HEADER, add(0, node("n", "8", **{GPU: "8"})), *events], policy=policy, quiet=True).whole_jobs


def at(time, *objects):
    return [add(time, each) for each in objects]


GANG = at(0, group("g", 2, **{DURATION: "500s"}), worker("a"), worker("b"))
TREE = at(0, composite("t", 1), group("g", 1, "t"), worker("a", duration="50s"), group("h", 1, "t"))
SIZES = {
    "a member is replaced twice": (
        [*GANG, delete(10, "Pod", "b"), add(20, worker("b")), delete(30, "Pod", "b"), add(40, worker("c"))],
        (2, 4),
    ),
    "its replacement comes first in the same instant": ([*GANG, add(10, worker("c")), delete(10, "Pod", "b")], (2, 4)),
    "it grows and shrinks": ([*GANG, add(10, worker("c")), delete(20, "Pod", "c")], (3, 6)),
    "a larger pod replaces one": ([*GANG, delete(10, "Pod", "b"), add(20, worker("c", 4))], (2, 6)),
    "it is evicted": ([*GANG, add(10, worker("urgent", 8, "", "5s", priority=9))], (2, 4)),
    "it is cancelled while it waits": (
        [
            *at(0, group("g", 2), worker("a", 8), worker("b", 8)),
            delete(9, "PodGroup", "g"),
            *(delete(9, "Pod", name) for name in "ab"),
        ],
        (2, 16),
    ),
    "its pods last no time": (at(0, group("g", 2), worker("a", duration="0s"), worker("b", duration="0s")), (2, 4)),
    "the children of a tree overlap": ([*TREE, add(49, worker("b", 4, "h", "50s"))], (2, 6)),
    "the children of a tree follow each other": ([*TREE, add(60, worker("b", 4, "h", "50s"))], (1, 4)),
}


@pytest.mark.parametrize(("events", "size"), SIZES.values(), ids=SIZES)
def test_the_size_is_the_most_at_one_time(events, size):
    job = played(*events, policy="kube")[0]
    assert (job["pods"], job["gpus"], job["cpus"]) == (*size, size[0])


def tree(queue, gpus):
    root = composite("t", 1)
    root["metadata"]["annotations"] = {QUEUE_NAME: queue}
    return root, group("g", 1, "t"), worker("a", gpus, duration="50s")


@pytest.mark.quick(only=["root first-order0"])
@pytest.mark.parametrize("order", [*permutations([("CompositePodGroup", "t"), ("PodGroup", "g"), ("Pod", "a")])])
@pytest.mark.parametrize("step", [1, -1], ids=["root first", "pod first"])
def test_a_cancelled_tree_keeps_its_queue(order, step):
    events = *at(0, *tree("first", 9)), *(delete(100, *each) for each in order), *at(100, *tree("second", 1)[::step])
    assert [(job["queue"], job["gpus"], job["queued"]) for job in played(*events)] == [
        ("first", 9, 100),
        ("second", 1, 0),
    ]
