"""The smallest fix comes first, with commands that the cluster's release accepts."""

import json

import pytest

from tests.scheduler.why.manifests import dumped, job, loaded, node, obj, pod, priority_class, template, vcjob

GROUPS = "scheduling.k8s.io"


def remedies(*manifests, name="j"):
    return {each.kind: each for each in loaded(*manifests).why(name).remedies}


def test_a_slightly_too_large_pod_asks_for_less_before_nodes_are_added():
    found = remedies(node("n"), pod("j", cpu=36))
    assert list(found) == ["lower-requests", "add-larger-nodes"]
    assert found["lower-requests"].text.startswith("lower the cpu request of container main from 36 to 32;")
    (entry,) = found["lower-requests"].document()["change"]["patch"]
    assert (entry["patch"], entry["jsonPatch"][0]["value"]) == ({}, {"cpu": "32", "nvidia.com/gpu": "8"})
    assert found["lower-requests"].commands[1][:3] == ("kubectl", "replace", "--force")


@pytest.mark.parametrize(
    "pods", [[pod("j", cpu=44)], [pod("j", gpus=9)], [pod("old", 0, 8, nodeName="n"), pod("j", cpu=28)]]
)
def test_no_large_cut_and_no_device_is_taken(pods):
    assert "lower-requests" not in remedies(node("n"), *pods)


def test_a_smaller_role_keeps_its_request():
    manifest = vcjob("j", 1, template(cpu=33))
    manifest["spec"]["tasks"].append({"name": "master", "replicas": 1, "template": template(0, 1)})
    small = obj("v1", "Node", "small", status={"allocatable": {"cpu": 2, "pods": 9}})
    (edit,) = remedies(node("n"), small, manifest)["lower-requests"].change.workloads
    assert [(each["path"], each["value"]) for each in edit.operations] == [
        ("/spec/tasks/0/template/spec/containers/0/resources/requests/cpu", "31")
    ]


def test_all_pods_of_a_gang_share_the_room():
    assert "from 17 to 16;" in remedies(node("n"), job("j", 2, template(4, 17)))["lower-requests"].text


def test_a_setting_comes_before_new_nodes():
    nodes = node("a", unschedulable=True), node("b", taints=[{"key": "team", "effect": "NoSchedule"}]), node("c")
    old = pod("old", nodeName="c", priorityClassName="low")
    classes = priority_class("low", 0), priority_class("high", 9)
    found = remedies(*nodes, node("d", labels={"pool": "x"}), *classes, old, pod("j", affinity=_not_in("pool", "x")))
    assert len(found) == 4
    assert list(found)[-1] == "add-nodes"


def _not_in(key, value):
    terms = [{"matchExpressions": [{"key": key, "operator": "NotIn", "values": [value]}]}]
    return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}


def test_a_claim_that_the_scheduler_misses_is_not_assumed_to_exist():
    refused = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    refused["message"] = '0/1 nodes are available: persistentvolumeclaim "scratch" not found.'
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in ("data", "scratch")]
    disks = obj("storage.k8s.io/v1", "StorageClass", "disk", provisioner="a.io/b")
    waiting = dumped(pod("j", volumes=volumes), conditions=[refused])
    found = remedies(node("n"), disks | {"volumeBindingMode": "WaitForFirstConsumer"}, waiting)
    assert found["create-claim"].text.startswith("create the claim scratch in StorageClass disk")


def gang(version):
    policy = {"gang": {"minCount": 3}}
    if version == "v1alpha1":
        entries = [{"name": "head", "policy": {"basic": {}}}, {"name": "workers", "policy": policy}]
        holder = obj(f"{GROUPS}/{version}", "Workload", "g", spec={"podGroups": entries})
        joins = {"workloadRef": {"name": "g", "podGroup": "workers"}}
    else:
        holder = obj(f"{GROUPS}/{version}", "PodGroup", "g", spec={"schedulingPolicy": policy})
        joins = {"schedulingGroup": {"podGroupName": "g"}}
    return holder, *(pod(name, **joins) for name in "jkl")


def test_1_35_replaces_the_workload():
    patch, replace = remedies(node("a"), node("b"), *gang("v1alpha1"))["lower-minimum"].commands
    assert (patch[2], replace[1]) == (f"workload.{GROUPS}/g", "replace")
    assert json.loads(patch[6]) == [{"op": "replace", "path": "/spec/podGroups/1/policy/gang/minCount", "value": 2}]


def test_only_1_37_patches_the_minimum():
    old, new = (remedies(node("a"), node("b"), *gang(each))["lower-minimum"] for each in ("v1alpha2", "v1beta1"))
    assert (old.commands, "Kubernetes 1.36 cannot change it" in old.text) == ((), True)
    assert [command[:3] for command in new.commands] == [("kubectl", "patch", f"podgroup.{GROUPS}/g")]


def test_the_minimum_of_a_composite_is_immutable():
    def group(kind, name, policy, **spec):
        spec |= {"schedulingPolicy": {"gang": policy}, "workloadRef": {"workloadName": "w", "templateName": name}}
        return obj(f"{GROUPS}/v1beta1", kind, name, spec=spec)

    children = [group("PodGroup", name, {"minCount": 1}, parentCompositePodGroupName="root") for name in "ab"]
    pods = [pod(f"{name}-0", schedulingGroup={"podGroupName": name}) for name in "ab"]
    root = group("CompositePodGroup", "root", {"minGroupCount": 2})
    remedy = remedies(node("n"), root, *children, *pods, name="root")["lower-minimum"]
    assert (remedy.commands, "Kubernetes 1.37 cannot change it" in remedy.text) == ((), True)


@pytest.mark.parametrize("version", ["v1alpha1", "v1alpha2"])
def test_a_group_without_a_priority_gets_none(version):
    old = [pod(f"old-{name}", nodeName=name) for name in "abc"]
    found = remedies(*map(node, "abc"), *old, priority_class("high", 9), *gang(version))
    assert found["raise-priority"].commands[0][2:5] == ("pod/j", "pod/k", "pod/l")
