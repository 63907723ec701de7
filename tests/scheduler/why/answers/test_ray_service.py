"""KubeRay upgrades a RayService without downtime, so no command of ``why`` deletes one."""

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod


def ray(kind="RayService", **pod_spec):
    container = {"name": "main", "image": "ray", "resources": {"requests": {"cpu": 2}}}
    cluster = {"headGroupSpec": {"template": {"spec": {"containers": [container], **pod_spec}}}}
    spec = {"rayClusterConfig" if kind == "RayService" else "rayClusterSpec": cluster}
    spec |= {} if kind == "RayService" else {"submissionMode": "HTTPMode"}
    return {"apiVersion": "ray.io/v1", "kind": kind, "metadata": {"name": "chat"}, "spec": spec}


def verbs(name, *objects):
    engine = Engine()
    engine.apply(make_node("n").capacity(cpu=8, pods=110).obj())
    for each in objects:
        engine.apply(each)
    return {command[1] for remedy in engine.why(name).remedies for command in remedy.commands}


def test_its_template_is_patched():
    assert verbs("chat", ray(nodeSelector={"pool": "retired"})) == {"patch"}
    assert verbs("chat", ray("RayJob", nodeSelector={"pool": "retired"})) == set()


def test_it_is_not_deleted_to_free_a_quota():
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q"}, "spec": {"hard": {"cpu": "2"}}}
    pod, stuck = make_pod("p").requests(cpu=1).obj(), {"nodeSelector": {"pool": "retired"}}
    assert "delete" in verbs("pod/p", quota, ray("RayJob", **stuck), pod)
    assert "delete" not in verbs("pod/p", quota, ray(**stuck), pod)
