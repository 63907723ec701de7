"""An edit of a Job's pod-level limits has no effect, and a warning says so."""

from gangsched import Engine
from gangsched_framework.testing import make_node
from tests.scheduler.why.manifests import obj


def limited_job(cpu):
    resources = {"requests": {"cpu": 1}, "limits": {"cpu": cpu}}
    spec = {"containers": [{"name": "c", "image": "i"}], "resources": resources, "restartPolicy": "Never"}
    return obj("batch/v1", "Job", "train", spec={"parallelism": 2, "template": {"spec": spec}})


def test_the_advice_on_edited_limits_starts_the_held_pods():
    engine = Engine()
    quota = obj("v1", "ResourceQuota", "quota", spec={"hard": {"limits.cpu": 8}})
    engine.apply(make_node("n").capacity(cpu=64, pods=9).obj(), quota)
    for cpu in (9, 1):
        engine.apply(limited_job(cpu))
        engine.run()
    [warning] = engine.warnings
    assert "old pod-level limits; delete it and apply it again" in warning
    assert not engine.bindings

    engine.delete("job/train")
    engine.apply(limited_job(1))
    engine.run()
    assert len(engine.bindings) == 2
