"""The answer names the rule that keeps a pod off the nodes, and where the rule comes from."""

import json

import pytest

from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    job,
    loaded,
    node,
    obj,
    pod,
    template,
)
from tests.scheduler.why.situations import (
    MOUNT,
    REQUIRED,
    kinds,
    plain,
    running,
    selecting,
)

CLAIM = obj(
    "v1",
    "PersistentVolumeClaim",
    "c",
    spec={"storageClassName": "fast", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
)
INIT = [{"name": "fetch", "image": "i", "resources": {"requests": {"cpu": 64}}}]


def node_affinity(label, operator, value):
    terms = [{"matchExpressions": [{"key": label, "operator": operator, "values": [value]}]}]
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": terms}}}


def near(app):
    return {REQUIRED: [{"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": app}}}]}


def test_a_resource_that_no_node_has_gets_a_hint():
    assert "check the device plugin" in loaded(node("n", 0), pod("p")).why("p").details[0]
    unlisted = json.loads(json.dumps(pod("p")).replace(GPU, "example.com/fpga"))
    assert "check its device plugin" in loaded(node("n"), unlisted).why("p").details[0]
    misspelt = json.loads(json.dumps(pod("p")).replace(GPU, f"{GPU}s"))
    assert loaded(node("n"), misspelt).why("p").details == (f"The nodes offer {GPU}.",)


def test_a_default_request_is_traced_to_its_limit_range():
    bounds = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "default": {"cpu": 64}}]})
    assert "LimitRange l sets cpu" in loaded(node("n"), bounds, job("j", 1, template(1, 0))).why("j").details[0]


def test_a_group_in_another_namespace_is_pointed_out():
    gang = obj(VOLCANO, "PodGroup", "g", {"namespace": "team"}, spec={"minMember": 1})
    member = pod("p", meta={"annotations": {"scheduling.k8s.io/group-name": "g"}}, schedulerName="volcano")
    assert loaded(node("n"), gang, member).why("p").summary.endswith("not in team.")


def test_a_control_plane_node_is_not_the_headline():
    control = node("c", taints=[{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}])
    answer = loaded(node("a"), control, pod("old", nodeName="a"), pod("p")).why("p")
    assert answer.cause == "capacity"
    assert answer.summary == "needs 1 pod of 8 GPUs; 0 fit. It may use 1 node, with 0 of 8 GPUs free."


@pytest.mark.parametrize(
    ("each", "more", "line"),
    [
        (selecting("pool", "a10"), [], "No node has pool=a10; they have a100."),
        (selecting("pools", "a100"), [], "No node has the label pools; some have pool."),
        (template(affinity=node_affinity("pool", "In", "a10")), [], "No node has pool=a10; they have a100."),
        (
            template(affinity={"podAffinity": near("db")}),
            [],
            "No running pod in namespace default matches its pod affinity.",
        ),
        (
            template(meta={"labels": {"app": "a"}}),
            [running(gpus=0, affinity={"podAntiAffinity": near("a")})],
            "The anti-affinity that excludes it is that of default/x.",
        ),
        (template(**MOUNT), [CLAIM], "The StorageClass fast of claim c is not in the input."),
        (template(cpu=500), [], "Did you mean cpu: 500m? Without the m, it counts whole CPUs."),
        (
            template(initContainers=INIT),
            [],
            "Its init container fetch requests more cpu than its containers, and that counts.",
        ),
    ],
)
def test_the_answer_names_what_stands_behind_a_rule(each, more, line):
    assert line in loaded(node("n", labels={"pool": "a100"}), *more, plain(each=each)).why("j").details


@pytest.mark.parametrize(("size", "text"), [(1, "Its gang g has 1 pod"), (2, "binds no pod: only 1 of the 2 fit")])
def test_a_gang_of_labels_is_held_against_its_minimum(size, text):
    labels = {"pod-group.scheduling.sigs.k8s.io/name": "g", "pod-group.scheduling.sigs.k8s.io/min-available": "2"}
    assert text in loaded(node("n"), plain(size=size, each=template(meta={"labels": labels}))).why("j").details[0]


def test_a_template_with_a_node_name_may_not_fit():
    assert "kubelet fails pods" in loaded(node("n"), plain(size=2, each=template(nodeName="n"))).why("j").text()
    assert "Nothing waits" in loaded(node("n"), plain(each=template(nodeName="n"))).why("j").text()


@pytest.mark.parametrize(("selector", "offered"), [({}, False), ({"kubernetes.io/os": "windows"}, True)])
def test_a_windows_node_is_only_for_pods_that_select_it(selector, offered):
    taints = [{"key": "os", "value": "windows", "effect": "NoSchedule"}]
    windows = node("n", labels={"kubernetes.io/os": "windows"}, taints=taints)
    assert ("add-toleration" in kinds(loaded(windows, plain(each=template(nodeSelector=selector))).why("j"))) == offered


def test_free_gpus_that_no_allowed_node_holds_together_are_called_so():
    tainted = node("c", taints=[{"key": "reserved", "effect": "NoSchedule"}])
    busy = (pod(f"on-{name}", 4, nodeName=name) for name in "ab")
    answer = loaded(node("a"), node("b"), tainted, *busy, pod("p", 6)).why("p")
    assert "It may use 2 nodes, with 8 of 16 GPUs free, but at most 4 on one node." in answer.details


def test_a_missing_label_comes_with_the_words_that_give_it_to_generated_nodes(ask):
    asking = pod("p", nodeSelector={"nvidia.com/gpu": "1", "zone": "a"})
    items = ask("why p --nodes 2x8gpu", asking)["details"][-1].rpartition(" ")[2]
    assert ask(f"why p --nodes 2x8gpu{items}", asking)["state"] == "running"
