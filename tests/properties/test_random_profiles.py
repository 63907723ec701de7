"""Under random shapes, weights and disabled Scores, the accelerators change no binding and no victim."""

from random import Random

import pytest

from gangsched import Engine, make_composite_pod_group, make_node, make_pod_group, make_pods
from gangsched.config import default_config
from gangsched_framework.durations import SECOND
from tests.budget import seeds
from tests.properties.cores import small_limits

HOST = "kubernetes.io/hostname"
SCORES = [ref.name for ref in default_config().profiles[0].points["score"]]
RULES = (
    lambda pods, app: pods.node_affinity("rack", "r1", weight=30),
    lambda pods, app: pods.node_affinity("rack", "r0", "r1"),
    lambda pods, app: pods.affinity("rack", app, weight=50),
    lambda pods, app: pods.anti_affinity(HOST, app),
    lambda pods, app: pods.spread("rack", app),
    lambda pods, app: pods.spread("rack", app, when="ScheduleAnyway"),
    lambda pods, app: pods.tolerates("spot"),
)


def random_shape(draw):
    utilizations = sorted(draw.sample(range(101), draw.randint(1, 5)))
    shape = [{"utilization": used, "score": draw.choice((0, draw.randint(1, 10), 10))} for used in utilizations]
    names = draw.sample(("cpu", "memory", "nvidia.com/gpu", "ephemeral-storage"), draw.randint(1, 4))
    strategy = {
        "type": "RequestedToCapacityRatio",
        "resources": [{"name": name, "weight": draw.choice((1, 2, 3, 100))} for name in names],
        "requestedToCapacityRatio": {"shape": shape},
    }
    return {"pluginConfig": [{"name": "NodeResourcesFit", "args": {"scoringStrategy": strategy}}]}


def random_scores(draw):
    enabled = [{"name": name, "weight": draw.randint(1, 5)} for name in draw.sample(SCORES, draw.randrange(6))]
    return {"plugins": {"score": {"disabled": [{"name": "*"}], "enabled": enabled}}}


def random_shape_and_scores(draw):
    return random_shape(draw) | random_scores(draw)


def random_node(draw, number):
    node = make_node(f"n{number}").label(HOST, f"n{number}").label("rack", f"r{number % 3}")
    if draw.random() < 0.3:
        node = node.taint("spot", effect=draw.choice(("NoSchedule", "PreferNoSchedule")))
    memory = draw.choice(("24Gi", "64Gi"))
    return node.capacity(cpu=draw.randint(6, 16), memory=memory, gpu=draw.choice((0, 4, 8)), pods=110).obj()


def random_pods(draw, name, count, priority):
    pods = make_pods(count, name).priority(priority).label("app", name)
    pods = pods.requests(cpu=draw.randrange(5), memory=f"{draw.randrange(6)}Gi", gpu=draw.choice((0, 0, 1, 2)))
    return draw.choice(RULES)(pods, {"app": name}) if draw.random() < 0.5 else pods


def random_gang(draw, group, priority):
    size = draw.randint(2, 6)
    if draw.random() < 0.5:
        group = group.topology("rack")
    gang = group.min_count(draw.randint(1, size)).priority(priority).obj()
    return [gang, *random_pods(draw, gang.name, size, priority).in_group(gang).obj()]


def random_job(draw, name, priority):
    kind = draw.choice(("pods", "gang", "tree"))
    if kind == "pods":
        return random_pods(draw, name, draw.randint(1, 12), priority).obj()
    if kind == "gang":
        return random_gang(draw, make_pod_group(name), priority)
    tree = [make_composite_pod_group(name).min_group_count(draw.randint(1, 2)).priority(priority).obj()]
    for child in "ab":
        tree += random_gang(draw, make_pod_group(f"{name}-{child}").parent(name), priority)
    return tree


@pytest.mark.quick(only=["random_scores-0"])
@pytest.mark.parametrize("seed", seeds(4, 60))
@pytest.mark.parametrize("random_profile", [random_shape, random_scores, random_shape_and_scores])
def test_bindings_and_victims_equal_those_without_accelerators(random_profile, seed):
    draw = Random(seed)
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [random_profile(draw)],
    }
    nodes = [random_node(draw, number) for number in range(8)]
    jobs = [random_job(draw, f"job{number}", priority=number // 3) for number in range(14)]
    fast, plain = Engine(config), Engine(config, accelerators=False)
    with small_limits():  # so that a few equal pods already get a plan
        for objects in (nodes, *jobs):
            for engine in (fast, plain):
                engine.apply(objects)
                engine.run_until(engine.now + 3 * SECOND)
            assert (fast.bindings, fast.evicted) == (plain.bindings, plain.evicted)
    assert fast.bindings
    if seed == 0:  # another cluster may have room for all
        assert fast.evicted
