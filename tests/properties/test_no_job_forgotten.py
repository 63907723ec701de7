"""Random arrivals, ends and edits under ``retry: on-release``: no job waits that would start if it were tried now."""

from random import Random

import pytest
from attrs import evolve

from gangsched import Engine
from gangsched_framework.api import unschedulable
from gangsched_framework.durations import SECOND
from gangsched_framework.objects import QUEUE_NAME
from gangsched_framework.testing import make_composite_pod_group, make_pod, make_pod_group
from tests.budget import seeds
from tests.plugins.queue_sort.elastic import node, queue, sorted_by

HOLD = "example.com/hold"
SETUPS = {
    **{name: {"policy": name} for name in ("drf", "hdrf", "proportion", "fairshare")},
    **{f"{name}+Reclaim": {"policy": name, "plugins": ["Reclaim"]} for name in ("drf", "hdrf", "proportion")},
    **{
        f"{name}+preemption": {"policy": name, "plugins": ["DefaultPreemption"]}
        for name in ("drf", "hdrf", "proportion", "fairshare")
    },
    # Under `greedy`, a tree can fail with more room and start with less. Nothing retries it when room shrinks.
    "kube": {"retry": "on-release", "group_scheduling": {"evaluation": "doubleRun"}},
    "both": {"config": sorted_by("Priority", "Gang", "Proportion"), "retry": "on-release", "plugins": ["Reclaim"]},
}


class Hold:
    def filter(self, state, pod, node):
        return unschedulable("on hold") if pod.annotations.get(HOLD) == "yes" else None

    def events_to_register(self):
        return []


def annotated(obj, key, value):
    return evolve(obj, annotations={**obj.annotations, key: value})


def draw_job(rng, name):
    """Return a pod, a gang or a tree. Its root comes first."""
    priority = rng.choice((0, 0, 5))

    def pod(name, gpus):
        return make_pod(name).requests(gpu=gpus).priority(priority).annotation(HOLD, rng.choice(["yes"] + ["no"] * 9))

    def gang(group):
        size, gpus = rng.randint(1, 3), rng.choice((1, 2, 4))
        group = group.min_count(rng.randint(1, size)).priority(priority).obj()
        sizes = [rng.choice((gpus, gpus, 1)), *[gpus] * (size - 1)]
        return [group, *(pod(f"{group.name}-{at}", each).in_group(group).obj() for at, each in enumerate(sizes))]

    kind = rng.choice(("pod", "gang", "gang", "tree"))
    if kind == "pod":
        return [pod(name, rng.choice((1, 2, 4))).obj()]
    if kind == "gang":
        return gang(make_pod_group(name))
    root = make_composite_pod_group(name).min_group_count(rng.randint(1, 2)).priority(priority).obj()
    return [root, *(obj for child in "ab" for obj in gang(make_pod_group(f"{name}-{child}").parent(root)))]


def draw_step(rng, cluster, name):
    """Return the name of a method of the engine, and its argument."""
    pods, groups = list(cluster.pods.values()), list(cluster.groups.values())
    roots = [pod for pod in pods if not pod.group_name] + [group for group in groups if not group.parent_name]
    held = [pod for pod in pods if pod.annotations[HOLD] == "yes"]
    verb = rng.choice(("submit", "submit", "submit", "move", "move", "minimum", "allow", "delete"))
    if verb == "move" and roots:
        return "apply", annotated(rng.choice(roots), QUEUE_NAME, rng.choice("abc"))
    if verb == "minimum" and groups:
        return "apply", evolve(rng.choice(groups), minimum=rng.randint(1, 2))
    if verb == "allow" and held:
        return "apply", annotated(rng.choice(held), HOLD, "no")
    if verb == "delete" and pods:
        return "delete", rng.choice(pods + groups)
    root, *rest = draw_job(rng, name)
    return "apply", [annotated(root, QUEUE_NAME, rng.choice("abc")), *rest]


def bindings_after_trying_every_job(engine):
    copy = engine.fork()
    copy.core.activate([pod for pod in copy.cluster.pods.values() if not pod.node_name])
    copy.run_ready()
    return copy.bindings


@pytest.mark.quick(only=["0-drf+Reclaim", "0-hdrf+preemption"])
@pytest.mark.parametrize("setup", SETUPS)
@pytest.mark.parametrize("seed", seeds(2, 15))
def test_trying_every_job_starts_none(seed, setup):
    rng = Random(f"{seed} {setup}")
    options = SETUPS[setup] | {"plugins": [Hold, *SETUPS[setup].get("plugins", ())], "on_warning": lambda _: None}
    fast, plain = Engine(**options), Engine(accelerators=False, **options)
    cluster = [node(f"n{number}", rng.choice((4, 8)), "r0") for number in range(3)]
    cluster += [queue("a", capability=4), queue("b", 2, capability=10), queue("c")]
    verb, argument = "apply", cluster
    for number in range(20):
        for engine in (fast, plain):
            getattr(engine, verb)(argument)
            engine.run_until(engine.now + SECOND)
        fast.core._check()
        assert fast.bindings == plain.bindings, (number, verb)
        assert bindings_after_trying_every_job(plain) == plain.bindings, (number, verb)
        verb, argument = draw_step(rng, plain.cluster, f"j{number}")
