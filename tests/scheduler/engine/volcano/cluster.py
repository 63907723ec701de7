"""Small clusters for the tests of Volcano sessions."""

from attrs import evolve

from gangsched import Engine
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.quantity import UNIT
from gangsched_framework.testing import make_node, make_pod_group, make_pods


def conf(actions, *tiers):
    return {"actions": actions, "tiers": [{"plugins": [{"name": name} for name in tier.split()]} for tier in tiers]}


def amounts(**whole):
    return {name: amount * UNIT for name, amount in whole.items()}


def job(name, size=1, minimum=None, queue="a", cpu=1, node="", **fields):
    group = make_pod_group(name).min_count(minimum or size).annotation(QUEUE_NAME, queue).obj()
    pods = make_pods(size, name).scheduler("volcano").in_group(name).requests(cpu=cpu)
    return [evolve(group, **fields), *(pods.node(node).phase("Running") if node else pods).obj()]


def cluster(config, *objects, cpu=4, **options):
    engine = Engine(config, **options)
    engine.apply(make_node("n").capacity(cpu=cpu, memory="8Gi", pods=99).obj(), Queue("a"), Queue("b"), *objects)
    return engine


def bound(engine):
    engine.run()
    return sorted(key.removeprefix("default/") for key in engine.bindings)
