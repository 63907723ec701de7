"""The commands that ``why`` prints, run by a shell against a real control plane, start the job."""

import json
import os

import pytest

from gangsched import Engine
from tests.scheduler.live.control_plane import ABSENT, INSTALLED, PROGRAMS, ControlPlane, eventually
from tests.scheduler.why.manifests import job, node, obj, template

KINDS = "all,nodes,quota,limits,events,pvc,pv,storageclasses,priorityclasses"
CONTROLLERS = "job,statefulset,deployment,replicaset,resourcequota,garbagecollector"
ELSEWHERE = {"nodeSelector": {"pool": "none"}}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """A control plane of its own, since its controllers would disturb the other tests."""
    if not INSTALLED:
        pytest.skip(ABSENT)
    plane = ControlPlane(tmp_path_factory.mktemp("remedies"))
    try:
        plane.start()
        plane.component(f"kube-controller-manager --controllers {CONTROLLERS} --flex-volume-plugin-dir flex")
        plane.component("kube-scheduler")
        plane.create(node("a"))
        yield plane
    finally:
        plane.close()


def stateful_set():
    labels = {"app": "train"}
    each = template(0, meta={"labels": labels}, restartPolicy="Always", **ELSEWHERE)
    spec = {"replicas": 1, "serviceName": "train", "selector": {"matchLabels": labels}, "template": each}
    return obj("apps/v1", "StatefulSet", "train", spec=spec)


def deployment_at_its_quota():
    spec = {name: value for name, value in stateful_set()["spec"].items() if name != "serviceName"}
    quota = obj("v1", "ResourceQuota", "one", spec={"hard": {"pods": 1}})
    return [quota, obj("apps/v1", "Deployment", "train", spec=spec)]


def default_limit_too_low():
    limits = obj("v1", "LimitRange", "small", spec={"limits": [{"type": "Container", "default": {"cpu": 1}}]})
    each = template(0, 2)
    del each["spec"]["containers"][0]["resources"]["limits"]
    return [limits, job("train", 1, each, scheduling=None)]


STUCK = {
    "job": ("remove-selector", [job("train", 1, template(0, **ELSEWHERE), scheduling=None)]),
    "stateful-set": ("remove-selector", [stateful_set()]),
    "full-quota": ("remove-selector", deployment_at_its_quota()),
    "suspended": ("resume", [job("train", 1, template(0), scheduling=None, suspend=True)]),
    "limit-range": ("set-resources", default_limit_too_low()),
}


@pytest.mark.parametrize("namespace", STUCK)
def test_the_first_remedy_starts_the_job(cluster, tmp_path, namespace):
    kind, manifests = STUCK[namespace]
    cluster.create(obj("v1", "Namespace", namespace))
    home = f"/api/v1/namespaces/{namespace}"
    for each in manifests:
        cluster.create({**each, "metadata": {**each["metadata"], "namespace": namespace}})
        eventually(
            lambda: all(quota["status"].get("used") for quota in cluster.items(f"{home}/resourcequotas").values())
        )
    # The controller has acted once it has written an event. That of a Deployment comes before its pods.
    eventually(lambda: any(e["reason"] != "ScalingReplicaSet" for e in cluster.items(f"{home}/events").values()))

    output = cluster.kubectl("get", KINDS, "-A", "-o", "json")
    (tmp_path / "dump.json").write_text(json.dumps(json.JSONDecoder().raw_decode(output, output.index("{"))[0]))
    engine = Engine()
    engine.apply(tmp_path / "dump.json")
    remedy = engine.why(f"{manifests[-1]['kind'].lower()}/{namespace}/train").remedies[0]
    assert (remedy.kind, remedy.who) == (kind, "owner")

    path = f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}"
    for line in remedy.shell_lines():
        shell = cluster.spawn(["sh", "-c", line], PATH=path, KUBECONFIG=cluster.kubeconfig("admin"))
        assert shell.wait(120) == 0, shell.log.read_text()
    pods = f"/api/v1/namespaces/{namespace}/pods"
    eventually(lambda: any(pod["spec"].get("nodeName") for pod in cluster.items(pods).values()))
