"""A real control plane accepts each command that ``why`` prints. The job then starts, and nothing else has changed."""

import json
import os
from contextlib import suppress

import pytest

from gangsched import Engine
from gangsched.live.client.api import ApiError
from gangsched.why.remedies.edits import json_patch
from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.live.control_plane import ABSENT, INSTALLED, PODS, PROGRAMS, ControlPlane, eventually
from tests.scheduler.why.manifests import job, node, obj, pod, template, with_meta

CONTROLLERS = "job,statefulset,deployment,replicaset,daemonset,resourcequota,garbagecollector,persistentvolume-binder"
APPS, CORE = "/apis/apps/v1/namespaces/default", "/api/v1/namespaces/default"
WORKLOADS = (*(f"{APPS}/{kind}" for kind in ("deployments", "statefulsets", "daemonsets")), "/apis/batch/v1/jobs")
OTHERS = (
    *(f"{CORE}/{kind}" for kind in ("resourcequotas", "limitranges", "persistentvolumeclaims")),
    *("/api/v1/nodes", "/api/v1/persistentvolumes", "/apis/storage.k8s.io/v1/storageclasses"),
    "/apis/scheduling.k8s.io/v1/priorityclasses",
)
ELSEWHERE = {"nodeSelector": {"pool": "none"}}
TAINT = {"key": "team", "effect": "NoSchedule"}
TEMPLATE = "/spec/template/spec"


class Cluster(ControlPlane):
    def add(self, *manifests):
        """Create the objects in order. A quota must have a status before it admits a pod."""
        for each in manifests:
            is_global = each["kind"] in ("Node", "StorageClass", "PriorityClass")
            self.create(each if is_global else with_meta(each, namespace="default"))
            eventually(lambda: all(quota["status"] for quota in self.items(f"{CORE}/resourcequotas").values()))

    def wait_for_class(self, name):
        """Wait until a pod may name this PriorityClass, because admission learns of a class through a watch."""
        probe = with_meta(pod("probe", 0, 1, priorityClassName=name), namespace="default")

        def is_admitted():
            with suppress(ApiError):
                return self.admin.request("POST", PODS, probe, dryRun="All")

        eventually(is_admitted)

    def wait_for_pods(self, bound=0, refused=0):
        def counts():
            pods = [each for each in self.items(PODS).values() if "deletionTimestamp" not in each["metadata"]]
            waiting = (each for each in pods if "nodeName" not in each["spec"] and each["status"].get("conditions"))
            return sum("nodeName" in each["spec"] for each in pods), len(list(waiting))

        eventually(lambda: counts() == (bound, refused))

    def wait_for_event(self, reason):
        eventually(lambda: any(each["reason"] == reason for each in self.items(f"{CORE}/events").values()))

    def remedy(self, kind, name):
        """That remedy for the job, from a dump of the cluster."""
        path = self.folder / "dump.json"
        path.write_text(gangsched("dump", "--kubeconfig", self.kubeconfig("admin")).stdout)
        engine = Engine()
        engine.apply(path)
        return next(each for each in engine.why(name).remedies if each.kind == kind)

    def shell(self, line):
        path = f"{PROGRAMS}{os.pathsep}{os.environ['PATH']}"
        process = self.spawn(["sh", "-c", line], PATH=path, KUBECONFIG=self.kubeconfig("admin"))
        return process.wait(120), process.log.read_text()

    def written(self):
        """What users have written in each object. What controllers write, such as a pod's node, is left out."""
        found = {}
        for path in (*WORKLOADS, *OTHERS, PODS):
            for name, each in self.items(path).items():
                meta, spec = each["metadata"], each.get("spec", {})
                if path != PODS or "ownerReferences" not in meta:
                    notes = {key: text for key, text in meta.get("annotations", {}).items() if "." not in key}
                    own = {key: value for key, value in spec.items() if key not in ("nodeName", "volumeName")}
                    marks = {"uid": meta["uid"], "labels": meta.get("labels"), "annotations": notes}
                    found[f"{path.rpartition('/')[2]}.{name}"] = {**marks, "spec": own}
        return found

    def changes_by(self, remedy, *, bound):
        """Run the commands, and wait until that many pods are bound and none waits. Returns what has changed."""
        before = self.written()
        for line in remedy.shell_lines():
            code, output = self.shell(line)
            assert code == 0, output
        self.wait_for_pods(bound)
        return sorted(f"{each['op']} {each['path'][1:]}" for each in json_patch(before, self.written()))

    def clear(self):
        def is_empty():
            paths = (*WORKLOADS[:-1], "/apis/batch/v1/namespaces/default/jobs", f"{APPS}/replicasets", PODS)
            left = [path for path in (*paths, *OTHERS[:-1], f"{CORE}/events") if self.items(path)]
            for path in left:
                self.admin.request("DELETE", path, {"gracePeriodSeconds": 0, "propagationPolicy": "Background"})
            return not left

        eventually(is_empty)


@pytest.fixture(scope="module")
def servers_with_controllers(tmp_path_factory):
    """A control plane of its own, since its controllers would disturb the other tests."""
    if not INSTALLED:
        pytest.skip(ABSENT)
    plane = Cluster(tmp_path_factory.mktemp("remedies"))
    try:
        plane.start()
        options = "--flex-volume-plugin-dir flex --pvclaimbinder-sync-period 1s --kube-api-qps 200"
        plane.component(f"kube-controller-manager --controllers {CONTROLLERS} {options}")
        plane.component("kube-scheduler")
        yield plane
    finally:
        plane.close()


@pytest.fixture
def cluster(servers_with_controllers):
    yield servers_with_controllers
    servers_with_controllers.clear()


def app(kind, cpu=1, pod_spec=ELSEWHERE, **spec):
    labels = {"app": "j"}
    each = template(0, cpu, meta={"labels": labels}, restartPolicy="Always", **pod_spec)
    return obj("apps/v1", kind, "j", spec={"selector": {"matchLabels": labels}, "template": each, **spec})


def plain_job(name="j", each=None, **spec):
    return job(name, 1, each or template(0), scheduling=None, **spec)


def quota_of_one_pod():
    return obj("v1", "ResourceQuota", "q", spec={"hard": {"pods": 1, "secrets": 5}})


# --- patches of workloads ---------------------------------------------------------------------------------------------


def test_a_deployment_at_its_quota_is_patched_and_its_pending_pod_is_scaled_away(cluster):
    cluster.add(node("a"), quota_of_one_pod(), app("Deployment"))
    cluster.wait_for_pods(refused=1)
    changes = cluster.changes_by(cluster.remedy("remove-selector", "deployment/j"), bound=1)
    assert changes == [f"remove deployments.j{TEMPLATE}/nodeSelector"]


def test_a_stateful_set_is_patched_and_only_a_pod_without_a_node_is_deleted(cluster):
    cluster.add(node("a", taints=[TAINT]), app("StatefulSet", pod_spec={}))
    cluster.wait_for_pods(refused=1)
    remedy = cluster.remedy("add-toleration", "statefulset/j")
    assert cluster.changes_by(remedy, bound=1) == [f"add statefulsets.j{TEMPLATE}/tolerations"]

    # The dump is old now. The patch fails at its test, and the deletion spares the pod that has a node.
    patch, deletion = remedy.shell_lines()
    assert (cluster.shell(patch)[0], cluster.shell(deletion)[0]) == (1, 0)
    assert "deletionTimestamp" not in cluster.items(PODS)["j-0"]["metadata"]


def test_a_daemon_set_that_updates_on_delete_gets_a_lower_request(cluster):
    cluster.add(node("a"), app("DaemonSet", 33, {}, updateStrategy={"type": "OnDelete"}))
    cluster.wait_for_pods(refused=1)
    changes = cluster.changes_by(cluster.remedy("lower-requests", "daemonset/j"), bound=1)
    assert changes == [f"replace daemonsets.j{TEMPLATE}/containers/0/resources/requests/cpu"]


def test_a_deployment_gets_the_limit_that_a_limit_range_sets_too_low(cluster):
    limits = obj("v1", "LimitRange", "small", spec={"limits": [{"type": "Container", "default": {"cpu": 1}}]})
    deployment = app("Deployment", 2, {})
    del deployment["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"]
    cluster.add(node("a"), limits, deployment)
    cluster.wait_for_event("FailedCreate")
    changes = cluster.changes_by(cluster.remedy("set-resources", "deployment/j"), bound=1)
    assert changes == [f"add deployments.j{TEMPLATE}/containers/0/resources/limits"]


def test_a_stuck_rollout_stops_an_old_pod(cluster):
    cluster.add(node("a"), app("Deployment", 32, {"terminationGracePeriodSeconds": 0}))
    cluster.wait_for_pods(bound=1)
    (old,) = cluster.items(PODS)
    ready = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}
    cluster.kubectl("patch", "pod", old, "--subresource=status", "-p", json.dumps(ready))
    cluster.kubectl("set", "image", "deployment/j", "main=new")
    cluster.wait_for_pods(bound=1, refused=1)
    changes = cluster.changes_by(cluster.remedy("raise-max-unavailable", "deployment/j"), bound=1)
    assert changes == ["replace deployments.j/spec/strategy/rollingUpdate/maxUnavailable"]
    assert old not in cluster.items(PODS)


def test_a_suspended_job_is_resumed(cluster):
    cluster.add(node("a"), plain_job(suspend=True))
    cluster.wait_for_event("Suspended")
    assert cluster.changes_by(cluster.remedy("resume", "job/j"), bound=1) == ["replace jobs.j/spec/suspend"]


# --- quotas and other jobs --------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("kind", "change"), [("raise-quota", "replace resourcequotas.q/spec/hard/pods"), ("delete-jobs", "remove jobs.old")]
)
def test_a_full_quota_is_raised_or_freed_and_the_controller_retries(cluster, kind, change):
    is_stuck = kind == "delete-jobs"
    cluster.add(node("a"), quota_of_one_pod(), plain_job("old", template(0, **ELSEWHERE) if is_stuck else None))
    cluster.wait_for_pods(bound=not is_stuck, refused=is_stuck)
    cluster.add(plain_job())
    cluster.wait_for_event("FailedCreate")
    changes = cluster.changes_by(cluster.remedy(kind, "job/j"), bound=1 if is_stuck else 2)
    assert changes == ["add jobs.j/annotations/retried-at-version", change]


# --- pods, nodes and new objects --------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("spec", "kind", "change"),
    [
        ({"taints": [TAINT]}, "add-toleration", "add pods.j/spec/tolerations/-"),
        ({"unschedulable": True}, "uncordon", "remove nodes.a/spec/unschedulable"),
    ],
)
def test_a_pod_is_let_onto_a_node(cluster, spec, kind, change):
    cluster.add(node("a", **spec), pod("j", 0))
    cluster.wait_for_pods(refused=1)
    assert cluster.changes_by(cluster.remedy(kind, "pod/j"), bound=1) == [change]


def test_the_commands_for_a_live_cluster_name_it(cluster):
    cluster.add(node("a", unschedulable=True), pod("j", 0))
    cluster.wait_for_pods(refused=1)
    answer = gangsched_json("why", "pod/j", "--kubeconfig", cluster.kubeconfig("admin"), "--context", "test")
    ((program, *arguments),) = answer["remedies"][0]["commands"]
    assert cluster.spawn([PROGRAMS / program, *arguments]).wait(120) == 0  # the default user there may do nothing
    cluster.wait_for_pods(bound=1)


def test_the_gates_of_a_manifest_are_removed(cluster):
    manifests = node("a"), pod("j", 0, schedulingGates=[{"name": "mine"}])
    cluster.add(*manifests)
    engine = Engine()
    engine.apply(*manifests)
    assert cluster.changes_by(engine.why("pod/j").remedies[0], bound=1) == ["remove pods.j/spec/schedulingGates"]


def test_a_claim_and_then_its_local_volume_are_created(cluster):
    local = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
    default = {"annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    user = pod("j", 0, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    cluster.add(node("a"), obj("storage.k8s.io/v1", "StorageClass", "local", default, **local), user)
    cluster.wait_for_pods(refused=1)
    pair = cluster.remedy("pair", "pod/j")
    assert [step.kind for step in pair.parts] == ["create-claim", "add-volumes"]
    assert cluster.changes_by(pair, bound=1) == ["add persistentvolumeclaims.data", "add persistentvolumes.local-new-1"]


def test_a_job_that_needs_a_new_class_gets_only_that_and_keeps_its_claim(cluster):
    low = obj("scheduling.k8s.io/v1", "PriorityClass", "low", value=5)
    cluster.add(node("a"), low)
    cluster.wait_for_class("low")
    cluster.add(pod("old", 0, 32, nodeName="a", priorityClassName="low"), plain_job())
    cluster.wait_for_pods(bound=1, refused=1)
    uid = cluster.items(WORKLOADS[-1])["j"]["metadata"]["uid"]
    owned = {"ownerReferences": [{"apiVersion": "batch/v1", "kind": "Job", "name": "j", "uid": uid}]}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    cluster.add(obj("v1", "PersistentVolumeClaim", "ckpt", owned, spec=spec))

    remedy, before = cluster.remedy("raise-priority", "job/j"), cluster.written()
    assert "submit it again; that also deletes the claim ckpt" in remedy.text
    assert [cluster.shell(line)[0] for line in remedy.shell_lines()] == [0]
    assert [each["path"] for each in json_patch(before, cluster.written())] == ["/priorityclasses.priority-6"]
