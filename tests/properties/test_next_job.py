"""On a full cluster, the job that ``top jobs`` calls next gets the next free room."""

import json
import random

import pytest

from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.policies import HIERARCHY, HIERARCHY_WEIGHTS
from tests.budget import seeds
from tests.scheduler.cli.command import gangsched
from tests.scheduler.why.manifests import GPU, as_list, loaded, obj, pod, queue, with_meta


def node(name, gpus, cpu, pods):
    return obj("v1", "Node", name, status={"allocatable": {GPU: gpus, "cpu": cpu, "pods": pods}})


def without_free_gpus(draw):
    """Draw queues whose running pods differ in CPUs, and whose waiting pods are equal."""
    manifests, gpus = [], 0
    for name in "abcd"[: draw.randint(2, 4)]:
        weight, department = draw.randint(1, 3), draw.randint(1, 2)
        path = {HIERARCHY: f"root/d{department}/{name}", HIERARCHY_WEIGHTS: f"1/{department}/{weight}"}
        manifests.append(with_meta(queue(name, weight=weight), annotations=path))
        meta, held = {"annotations": {QUEUE_NAME: name}}, draw.randint(1, 8)
        manifests.append(pod(f"{name}-old", held, held * draw.randint(1, 8), meta, nodeName="full"))
        manifests += [pod(f"{name}-{at}", 1, 1, meta) for at in range(draw.randint(1, 3))]
        gpus += held
    return [node("full", gpus, cpu=16 * gpus, pods=110), *manifests]


def first_under_proportion(engine):
    return min((each for each in engine.shares().queues if each.pods), key=lambda each: each.share)


@pytest.mark.quick(only=["0-drf"])
@pytest.mark.parametrize("policy", ["drf", "hdrf", "proportion"])
@pytest.mark.parametrize("seed", seeds(3, 20))
def test_the_job_that_top_calls_next_takes_a_new_node(policy, seed):
    draw, starts = random.Random(seed), 0
    for _ in range(8):
        manifests = without_free_gpus(draw)
        top = gangsched("top", "jobs", "-f", "-", "--policy", policy, "-o", "json", stdin=as_list(manifests))
        (called,) = [job for job in json.loads(top.stdout)["jobs"] if job["next"] == 1]
        engine = loaded(*manifests, policy=policy)
        engine.run()
        before = first_under_proportion(engine)
        engine.apply(node("new", 1, cpu=1, pods=1))
        after = first_under_proportion(engine)
        # NEXT cannot foresee how a new node changes the deserved amounts, and it lists jobs that a limit refuses.
        if policy == "proportion" and (after.name != before.name or after.allocated[GPU] + 1 > after.deserved[GPU]):
            assert called["queue"] == before.name
            continue
        engine.run()
        started = [f"pod/{key}" for key, name in engine.bindings.items() if name == "new"]
        assert started in ([], [called["key"]])
        starts += len(started)
    assert starts
