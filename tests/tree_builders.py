"""Builds trees of groups for tests from nested calls, such as ``tree("t", 1, gang("a", 8), gang("b", 2, 2))``."""

from attrs import evolve

from gangsched_framework.durations import DURATION
from gangsched_framework.objects import Pod
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group


def node(name, gpus=8, **labels):
    return evolve(make_node(name).capacity(gpu=gpus, cpu=64, pods=110).obj(), labels=labels)


def pod(name, gpus, seconds=None, model=None):
    made = make_pod(name).requests(gpu=gpus).owner("Runner", name)
    made = made.node_selector("model", model) if model else made
    return made.annotation(DURATION, f"{seconds}s") if seconds else made


def gang(name, *gpus, minimum=None, seconds=None, model=None, topology=""):
    """A PodGroup, followed by one pod for each number of GPUs."""
    group = make_pod_group(name).min_count(minimum or len(gpus))
    group = group.annotation(DURATION, f"{seconds}s") if seconds else group
    pods = [pod(f"{name}-{at}", each, model=model).in_group(name).obj() for at, each in enumerate(gpus)]
    return [evolve(group.obj(), topology_key=topology), *pods]


def tree(name, minimum, *children, seconds=None):
    root = make_composite_pod_group(name).min_group_count(minimum)
    root = root.annotation(DURATION, f"{seconds}s") if seconds else root
    return [root.obj(), *(each for top, *below in children for each in (evolve(top, parent_name=name), *below))]


def with_pods(objects, **fields):
    return [evolve(each, **fields) if isinstance(each, Pod) else each for each in objects]
