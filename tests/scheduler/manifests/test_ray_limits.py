"""The containers that KubeRay adds have its limits, which a ResourceQuota may require."""

import pytest

from tests.scheduler.why.manifests import loaded, node, obj, template


@pytest.mark.parametrize(("cpus", "started"), [("2500m", 2), ("2499m", 1)])
def test_a_quota_of_limits_counts_the_autoscaler_and_the_submitter(cpus, started):
    machine = node("n1")
    machine["status"]["allocatable"]["memory"] = "8Gi"
    cluster = {"enableInTreeAutoscaling": True, "headGroupSpec": {"template": template(0, cpu=1)}}
    quota = obj("v1", "ResourceQuota", "team", spec={"hard": {"limits.cpu": cpus}})
    engine = loaded(machine, quota, obj("ray.io/v1", "RayJob", "tune", spec={"rayClusterSpec": cluster}))
    engine.run()
    assert len(engine.bindings) == started
