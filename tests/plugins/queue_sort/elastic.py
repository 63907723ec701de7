"""Small clusters of elastic gangs and trees in queues. The group ``a-b`` is a child of ``a``."""

from collections import Counter

from gangsched import Engine, Evict
from gangsched_framework.objects import QUEUE_NAME, Queue
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod_group, make_pods

GPU = "nvidia.com/gpu"


def node(name, gpus, rack="r0"):
    return make_node(name).capacity(gpu=gpus, cpu=64, pods=110).label("rack", rack).obj()


def queue(name, weight=1, parent="", **gpus):
    """``gpus`` gives the ``guarantee``, ``capability`` or ``deserved`` amount."""
    return Queue(name, weight=weight, parent=parent, **{key: {GPU: count * 10**9} for key, count in gpus.items()})


def _group(builder, name, tenant, in_rack, priority):
    parent = name.rpartition("-")[0]
    builder = builder.annotation(QUEUE_NAME, tenant).priority(priority)
    builder = builder.parent(parent) if parent else builder
    return (builder.topology("rack") if in_rack else builder).obj()


def composite(name, tenant, minimum, in_rack=False, priority=0):
    return [_group(make_composite_pod_group(name).min_group_count(minimum), name, tenant, in_rack, priority)]


def gang(name, tenant, pods, minimum, in_rack=False, priority=0, **requests):
    members = make_pods(pods, name).requests(**requests or {"gpu": 1}).in_group(name).priority(priority)
    return [_group(make_pod_group(name).min_count(minimum), name, tenant, in_rack, priority), *members.obj()]


def replicas(name, tenant, count, size=2):
    """A tree that needs one of its rigid children."""
    children = (gang(f"{name}-r{number}", tenant, size, size) for number in range(count))
    return [*composite(name, tenant, 1), *(obj for child in children for obj in child)]


def sorted_by(*plugins, without_pre_filter=None, **arguments):
    """A configuration with this queue sort. It keeps DefaultPreemption."""
    points = {"queueSort": {"enabled": [{"name": name} for name in plugins]}}
    if without_pre_filter:
        points["preFilter"] = {"disabled": [{"name": without_pre_filter}]}
    settings = [{"name": name, "args": args} for name, args in arguments.items()]
    return {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"plugins": points, "pluginConfig": settings}],
    }


def play(*steps, **options):
    """Apply each list of objects and run. Returns the engine and all reports."""
    engine, reports = Engine(on_warning=lambda _: None, **options), []
    for objects in steps:
        engine.apply(objects)
        reports += engine.run()
    return engine, reports


def by_job(pods, depth=1):
    """How many of these pods each job has, or each group at that depth."""
    return Counter("-".join(pod.split("/")[-1].split("-")[:depth]) for pod in pods)


def decisions(reports, kind):
    return [each for report in reports for each in report.decisions if isinstance(each, kind)]


def victims(reports):
    return by_job(each.pod for each in decisions(reports, Evict))
