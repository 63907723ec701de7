"""An engine that follows a watch, beside a real API server, scheduler and Job controller."""

import json
import sys
from contextlib import closing

import pytest

from gangsched import Engine
from tests import claim_manifests as claims
from tests.docs.pages import blocks
from tests.scheduler.live.control_plane import ABSENT, INSTALLED, PODS, ControlPlane, eventually
from tests.scheduler.why.manifests import as_list, job, node, pod, priority_class, template, with_meta

pytestmark = pytest.mark.skipif(not INSTALLED, reason=ABSENT)

GUIDE = "docs/guides/engine-recipes.md#follow-a-cluster-from-python"
KEEP_ASKING = """
import os, pathlib, time
while True:
    pathlib.Path("next").write_text(str(mirror.how_many_fit(worker)))
    os.replace("next", "answer")
    time.sleep(0.2)
"""


@pytest.fixture
def cluster(tmp_path):
    plane = ControlPlane(tmp_path)
    try:
        plane.start()
        plane.component("kube-scheduler")
        yield plane
    finally:
        plane.close()


def test_the_service_counts_what_fits_as_the_cluster_changes(cluster):
    job_controller = cluster.component("kube-controller-manager --controllers job --flex-volume-plugin-dir flex")
    mirror, ask = blocks(GUIDE, "python")
    (cluster.folder / "mirror.py").write_text(mirror)
    cluster.create(node("n1"))
    service = cluster.spawn([sys.executable, "-c", ask + KEEP_ASKING], KUBECONFIG=cluster.kubeconfig("admin"))
    answer = cluster.folder / "answer"

    def becomes(copies):
        def has_become():
            assert service.poll() is None, service.log.read_text()
            return answer.exists() and answer.read_text() == str(copies)

        eventually(has_become)

    becomes(4)
    cluster.create(node("n2"), with_meta(job("train", 2, template(4), scheduling=None), namespace="default"))
    first, _ = eventually(lambda: len(bound := cluster.bindings()) == 2 and bound)
    becomes(4)

    failed = '{"status": {"phase": "Failed"}}'
    with job_controller.paused():  # or it might replace the pod before the service has answered
        cluster.kubectl("patch", "pod", first, "--subresource=status", "--type=merge", "-p", failed)
        becomes(6)
    eventually(lambda: len(cluster.bindings()) == 3)
    becomes(4)

    cluster.create(with_meta(pod("bare", 2), namespace="default"))
    becomes(3)
    cluster.delete(f"{PODS}/bare")
    becomes(4)
    cluster.kubectl("cordon", "n1", "n2")
    becomes(0)
    assert "listing again" not in service.log.read_text()

    cluster.api_server.crash()
    cluster.start_api_server()
    cluster.create(node("n3"))
    becomes(4)


LIST_AGAIN = """
import json, sys
from kubernetes import client, config
from mirror import Mirror

Mirror._follow = lambda *_: None  # as if every watch were broken
api = config.new_client_from_config()
mirror, core, known = Mirror(api), client.CoreV1Api(api), {}
mirror.engine.apply(json.loads(sys.argv[1]))


def copies_after_listing():
    mirror._list(core.list_pod_for_all_namespaces, known)
    return mirror.how_many_fit(json.loads(sys.argv[2]))


copies = [copies_after_listing(), copies_after_listing()]
core.delete_namespaced_pod("holder", "default", grace_period_seconds=0)
print([*copies, copies_after_listing()])
"""


def test_listing_again_frees_only_the_devices_of_pods_that_are_gone(cluster):
    (cluster.folder / "mirror.py").write_text(blocks(GUIDE, "python")[0])
    device_class = claims.manifest(claims.RESOURCE, "DeviceClass", "gpu", spec={})
    one_gpu = claims.gpus("n1", 0, pool={"name": "n1", "generation": 1, "resourceSliceCount": 1})
    objects = [device_class, one_gpu, claims.claim_template("one"), claims.claim("held")]
    (cluster.folder / "devices.json").write_text(as_list(objects))
    cluster.kubectl("create", "-f", str(cluster.folder / "devices.json"))
    cluster.create(node("n1"), claims.pod("holder", claims=["held"]))
    eventually(lambda: "holder" in cluster.bindings())
    devices = cluster.kubectl("get", "deviceclasses,resourceslices,resourceclaimtemplates,resourceclaims", "-o", "json")

    command = [sys.executable, "-c", LIST_AGAIN, devices, json.dumps(claims.pod("next", template="one"))]
    service = cluster.spawn(command, KUBECONFIG=cluster.kubeconfig("admin"))
    assert service.wait(120) == 0, service.log.read_text()
    assert service.log.read_text().splitlines()[-1] == "[0, 0, 1]"


def answers(engine):
    """What the engine knows of each pod, why pods wait, and whom one more urgent pod would evict."""
    pods = {
        key: (each.uid, each.node_name, each.workload, each.deleting, each.status.nominated_node_name)
        for key, each in engine.cluster.pods.items()
    }
    fork = engine.fork()
    fork.apply(pod("probe", priority=9))
    fork.run()
    waiting = sorted((each.job, each.cause) for each in engine.why())
    return pods, waiting, engine.whatif(fit=pod("small", 2)).document()["fit"]["copies"], list(fork.evicted)


def test_an_engine_that_follows_the_watch_answers_as_one_that_is_given_the_list(cluster):
    cluster.create(node("n1"), node("n2"), node("n3"), priority_class("high", 9))
    nodes, version = cluster.admin.get("/api/v1/nodes"), cluster.admin.get(PODS)["metadata"]["resourceVersion"]
    follower = Engine()
    follower.apply(nodes)
    followed_versions = {}

    def compare():
        """List the pods, and follow the watch up to their versions. Returns the victims that both engines name."""
        nonlocal version
        pods = cluster.admin.get(PODS)
        listed_versions = {each["metadata"]["name"]: each["metadata"]["resourceVersion"] for each in pods["items"]}
        with closing(cluster.admin.watch(PODS, version, 60)) as watch:
            changes = (event for event in watch if event[0] != "BOOKMARK")
            while followed_versions != listed_versions:
                kind, manifest = next(changes)
                follower.apply({"type": kind, "object": manifest})
                name, version = manifest["metadata"]["name"], manifest["metadata"]["resourceVersion"]
                followed_versions[name] = version
                if kind == "DELETED":
                    del followed_versions[name]
        listed = Engine()
        listed.apply(nodes, pods)
        expected = answers(listed)
        assert answers(follower) == expected
        return expected[-1]

    def start(name, hour):
        """Do what the pod's kubelet would."""
        eventually(lambda: name in cluster.bindings())
        status = json.dumps({"status": {"phase": "Running", "startTime": f"2020-01-01T{hour}:00:00Z"}})
        cluster.kubectl("patch", "pod", name, "--subresource=status", "--type=merge", "-p", status)

    for name, on, hour in (("oldest", "n1", 10), ("youngest", "n2", 12), ("middle", "n3", 11)):
        cluster.create(pod(name, nodeSelector={"kubernetes.io/hostname": on}))
        start(name, hour)
    assert compare() == ["default/youngest"]

    cluster.create(pod("urgent", priorityClassName="high"))
    eventually(lambda: cluster.items(PODS)["urgent"]["status"].get("nominatedNodeName") == "n2")
    eventually(lambda: "deletionTimestamp" in cluster.items(PODS)["youngest"]["metadata"])
    compare()

    cluster.delete(f"{PODS}/youngest")
    start("urgent", 13)
    cluster.create(pod("youngest"))
    eventually(lambda: cluster.items(PODS)["youngest"]["status"].get("conditions"))
    assert compare() == ["default/middle"]
