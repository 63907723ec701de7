"""Short ways to follow jobs of any kind through their arrivals, edits and ends."""

from collections import Counter

from gangsched import Engine
from gangsched_framework.durations import SECOND
from gangsched_framework.testing import make_pod_group, make_pods
from tests.kueue_manifests import node


def preset(*objects, gpus=4, policy="kueue"):
    engine = Engine(policy=policy)
    engine.apply(node(gpus=gpus), *objects)
    return engine


def gang(name, size=4, *, gpus=1, priority=0, to="default"):
    group = make_pod_group(name).min_count(size).priority(priority).in_queue(to)
    return [group.obj(), *make_pods(size, name).requests(gpu=gpus).priority(priority).in_group(name).obj()]


def bound(engine, *objects, seconds=15):
    """Apply the objects and run. Count the bound pods by the first word of their names."""
    engine.apply(*objects)
    engine.run_until(engine.now + seconds * SECOND)
    return Counter(pod.name.partition("-")[0] for pod in engine.cluster.pods.values() if pod.node_name)


def warned(engine, words):
    return sum(words in text for text in engine.warnings)
