"""A tainted Pool, and a gang whose launcher must run outside it."""

from tests.pool_manifests import pool
from tests.scheduler.why.manifests import pod
from tests.scheduler.why.readings import members, pod_group

TOLERANT = {"tolerations": [{"key": "gpu", "operator": "Exists"}]}


def tainted(**spec):
    manifest = pool(**spec)
    manifest["spec"]["template"]["spec"] = {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}
    return manifest


def with_launcher(workers, **spec):
    """The gang ``g``, whose first pod does not tolerate the pool's taint."""
    launcher = pod("a-launcher", 0, schedulingGroup={"podGroupName": "g"})
    return [pod_group("g", workers + 1), launcher, *members("g", *[8] * workers, **TOLERANT, **spec)]
