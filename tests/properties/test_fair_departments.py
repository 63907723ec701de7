"""What DRF and hierarchical DRF promise when jobs are gangs and trees, and the keys that HDRF keeps."""

from collections import Counter
from math import prod
from random import Random

import pytest

from gangsched import Engine
from gangsched_framework.accounting.accounts import Accounts
from gangsched_framework.objects import EntityKey
from gangsched_framework.state.hierarchy import Forest
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods, make_queue
from gangsched_plugins.fairshare.hdrf_book import HdrfBook
from tests.budget import seeds

GPUS = 48
LARGEST_STEP = 3
"""The most GPUs that must start together, except in a gang that never fits."""


def queues_at(paths, rng):
    """Return a Queue for each path, and the random weight of each level."""
    weights = {path[: depth + 1]: rng.randint(1, 3) for path in paths for depth in range(len(path))}
    of_path = {path: [1, *(weights[path[: depth + 1]] for depth in range(len(path)))] for path in paths}
    queues = [
        make_queue(path[-1]).weight(weights[path]).hierarchy("/".join(("root", *path)), of_path[path]) for path in paths
    ]
    return [queue.obj() for queue in queues], weights


def gang(group, name, pods):
    return [group.obj(), make_pods(pods, name).requests(gpu=1).in_group(name).obj()]


def backlog(queue, rng):
    """Yield gangs, elastic gangs or trees that together ask for all GPUs."""
    kind, size = rng.choice(("gang", "elastic", "elastic", "tree")), 2 * LARGEST_STEP
    for number in range(GPUS // size):
        name = f"{queue}-{number}"
        if kind == "elastic":
            yield gang(make_pod_group(name).min_count(LARGEST_STEP if number else 1).in_queue(queue), name, size)
            continue
        if kind == "tree":
            yield make_composite_pod_group(name).min_group_count(1).in_queue(queue).obj()
        for half in (f"{name}a", f"{name}b"):
            group = make_pod_group(half).min_count(LARGEST_STEP)
            yield gang(group.parent(name) if kind == "tree" else group.in_queue(queue), half, LARGEST_STEP)


def stuck(queue):
    """One pod runs, and a gang can never start."""
    yield make_pods(1, f"{queue}-runs").requests(gpu=1).in_queue(queue).node("n").obj()
    yield gang(make_pod_group(f"{queue}-waits").min_count(GPUS).in_queue(queue), f"{queue}-waits", GPUS)


FLAT, DEPARTMENTS = ["a", "b", "s"], ["xa", "xs", "yb", "yc"]


@pytest.mark.quick(only=["drf-layout0-0"])
@pytest.mark.parametrize("seed", seeds(4, 100))
@pytest.mark.parametrize(("policy", "layout"), [("drf", FLAT), ("hdrf", FLAT), ("hdrf", DEPARTMENTS)])
def test_a_queue_that_still_waits_has_its_weighted_part_of_the_cluster(policy, layout, seed):
    """This is the sharing incentive. On each level, whole steps can cost a queue one step."""
    rng, paths = Random(seed), [tuple(path) for path in layout]
    queues, weights = queues_at(paths, rng)
    busy = [path for path in paths if path[-1] != "s"]
    engine = Engine(policy=policy)
    engine.apply(make_node("n").capacity(gpu=GPUS, pods=1000).obj(), queues, list(stuck("s")))
    engine.apply([list(backlog(path[-1], rng)) for path in busy])
    engine.run()

    def part_of_parent(level):
        siblings = [weight for other, weight in weights.items() if other[:-1] == level[:-1]]
        return weights[level] / sum(siblings)

    held = Counter(pod.removeprefix("default/")[0] for pod in engine.bindings)
    for path in busy:
        due = GPUS * prod(part_of_parent(path[: depth + 1]) for depth in range(len(path)))
        assert held[path[-1]] >= due - LARGEST_STEP * len(path), (path, held, weights)


THREE_LEVELS = [tuple(path) for path in ("xua", "xub", "xuc", "xvd", "xve", "xf", "ywg", "yh", "i")]
RESOURCES = ("cpu", "memory", "nvidia.com/gpu")


def change_a_job(accounts, jobs, name, rng):
    """Add a job, start one, or end one. ``jobs`` holds the queue, request and state of each."""
    key = rng.choice(list(jobs)) if jobs and rng.random() < 0.65 else EntityKey(name)
    if key not in jobs:
        request = dict.fromkeys(RESOURCES, 0) | {
            each: rng.randint(1, 2) for each in rng.sample(RESOURCES, rng.randint(1, 2))
        }
        jobs[key] = rng.choice(THREE_LEVELS)[-1], request, False
        accounts.add_job(key, jobs[key][0], 1, accounts.as_vector(request))
    elif jobs[key][2]:
        del jobs[key]
        accounts.end_job(key)
    else:
        jobs[key] = *jobs[key][:2], True
        accounts.start_job(key)


@pytest.mark.quick(only=["paper-0"])
@pytest.mark.parametrize("seed", seeds(4, 100))
@pytest.mark.parametrize("mode", ["paper", "upstream"])
def test_the_kept_keys_are_those_of_a_new_tree(mode, seed):
    """Like the scheduling queue, this reads a key again only if the book has named its tenant or its branch."""
    rng, accounts, jobs = Random(seed), Accounts(Forest()), {}
    accounts.set_node(make_node("n").capacity(cpu="10m", memory=12, gpu="8m").obj(), "n")
    queues, _ = queues_at(THREE_LEVELS, rng)
    for queue in queues:
        accounts.set_queue(queue.name, queue)
    names = [queue.name for queue in queues]
    book, keys, branches = HdrfBook(accounts, mode), {}, {}
    for step in range(120):
        change_a_job(accounts, jobs, f"job-{step}", rng)
        book.settle()
        moved = accounts.take_moved()
        branches |= {name: book.branch(name) for name in names if name in moved.tenants}
        keys |= {name: book.key(name) for name in names if name in moved.tenants or branches[name] in moved.branches}

        fresh = HdrfBook(accounts, mode)
        assert keys == {name: fresh.key(name) for name in names}
        assert branches == {name: fresh.branch(name) for name in names}
        accounts.take_moved()  # a new book names every tenant
        for branch in branches.values():
            members = [keys[name] for name in names if branches[name] == branch]
            assert sorted(members) == sorted(members, key=lambda key: key[-1]), "a branch sorts by its last level"
