"""Small clusters in which one queue has borrowed from another."""

from attrs import evolve

from gangsched import Evict
from gangsched.host.options import HostOptions
from gangsched_framework.objects import QUEUE_NAME, Group, Pod
from gangsched_framework.testing import make_pod
from tests.plugins.queue_sort.elastic import decisions, node, play, queue, sorted_by

POLICIES = ("proportion", "drf", "hdrf")
RETRIES = ("on-release", "backoff")
TWO_QUEUES = [node("n0", 8), queue("a"), queue("b")]
IN_HIERARCHY = sorted_by("Capacity", Capacity={"hierarchical": True})


def reclaim(*steps, **options):
    """Play the steps with the plugin, by default under ``proportion``."""
    if "config" not in options:
        options.setdefault("policy", "proportion")
    return play(*steps, plugins=["Reclaim"], **options)


def single(name, tenant, gpus=1, on=""):
    """A builder of a pod without a group."""
    pod = make_pod(name).requests(gpu=gpus).annotation(QUEUE_NAME, tenant)
    return pod.node(on) if on else pod


def with_pods(objects, **fields):
    return [evolve(each, **fields) if isinstance(each, Pod) else each for each in objects]


def with_groups(objects, **fields):
    return [evolve(each, **fields) if isinstance(each, Group) else each for each in objects]


def owned(objects):
    """The pods have a controller, which replaces a victim."""
    return with_pods(objects, owner=make_pod("any").owner("ReplicaSet", "owner").obj().owner)


def running(objects, *nodes):
    """The first pods run on these nodes."""
    names = iter(nodes)
    return [each.bound_to(name) if isinstance(each, Pod) and (name := next(names, "")) else each for each in objects]


def evicted(reports):
    return sorted(each.pod.removeprefix("default/") for each in decisions(reports, Evict))


def stop_slowly(engine):
    """From now on, a victim terminates for 30 seconds."""
    engine.lifecycle.configure(HostOptions(grace=30 * 10**9))
