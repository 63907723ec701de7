"""Remedies must hold in a real cluster, where waiting pods go first and controllers take their time."""

import json

import pytest

from tests.scheduler.why.manifests import (
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    priority_class,
    quota,
    template,
    vcjob,
)

HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"
EARLY, LATE = "2026-03-02T09:00:00Z", "2026-03-02T10:00:00Z"
OF_TRAIN = owned_by("batch/v1", "Job", "train")


def running(name, gpus=8, on="a", meta=None, **spec):
    return dumped(pod(name, gpus, meta=meta, nodeName=on, **spec), phase="Running")


def refused(kind, name):
    about = {"kind": kind, "namespace": "default", "name": name}
    return obj("v1", "Event", name, involvedObject=about, reason="FailedCreate", message="exceeded quota")


def apart(key):
    term = {"labelSelector": {"matchLabels": {"app": "x"}}, "topologyKey": key}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def parts(remedy):
    return [(each.kind, each.count) for each in remedy.parts]


def starts_with(engine, remedy, name):
    remedy.apply(engine)
    engine.run()
    return engine.why(name).cause is None


def test_new_nodes_first_go_to_the_pods_that_exist():
    train = dumped(job("train", 1, scheduling=None, suspend=True))
    train["metadata"]["creationTimestamp"] = EARLY
    rival = dumped(pod("rival", meta={"creationTimestamp": LATE}), phase="Pending")
    answer = loaded(node("a"), running("old"), rival, train).why("job/train")
    assert parts(answer.remedies[0]) == [("resume", None), ("add-nodes", 2)]


def test_a_job_that_is_submitted_again_loses_its_nodes_to_a_waiting_pod():
    selector = {"nodeSelector": {HOST: "a"}}
    train = dumped(job("train", 2, template(**selector), scheduling=None), active=2)
    own = running("train-0", meta=OF_TRAIN, **selector), dumped(pod("train-1", meta=OF_TRAIN, **selector))
    rival = dumped(pod("rival", **selector), phase="Pending")

    def kinds(*others):
        return [each.kind for each in loaded(node("a"), node("b"), train, *own, *others).why("job/train").remedies]

    assert "remove-selector" in kinds()
    assert "remove-selector" not in kinds(rival)


def test_a_raised_quota_wakes_the_controller():
    train = dumped(job("train", 1, scheduling=None), ready=0)
    engine = loaded(node("a"), node("b"), quota(8), running("old"), train, refused("Job", "train"))
    remedy = engine.why("job/train").remedies[0]
    assert [command[1:3] for command in remedy.commands] == [("patch", "resourcequota/team"), ("annotate", "job/train")]


def test_a_quota_and_new_zones_together():
    each = template(1, meta={"labels": {"app": "x"}}, affinity=apart(ZONE))
    engine = loaded(node("a", labels={ZONE: "a"}), quota(2), job("train", 3, each, scheduling=None))
    remedy = next(each for each in engine.why("job/train").remedies if ("add-nodes", 2) in parts(each) or each.steps)
    assert "raise-quota" in dict(parts(remedy))
    assert starts_with(engine, remedy, "job/train")


def test_three_causes_take_a_pair_within_a_pair():
    engine = loaded(node("a"), quota(8), dumped(job("train", 2, scheduling=None, suspend=True)), running("dns", 0))
    (remedy,) = engine.why("job/train").remedies
    assert [step["kind"] for step in remedy.document()["steps"]] == ["resume", "pair"]
    assert parts(remedy) == [("resume", None), ("raise-quota", None), ("add-nodes", 1)]


@pytest.mark.parametrize(
    "manifest",
    [
        job("train", 1, scheduling=None, suspend=True),
        job("train", 1, suspend=True),
        obj(
            "kubeflow.org/v1",
            "PyTorchJob",
            "train",
            spec={"runPolicy": {"suspend": True}, "pytorchReplicaSpecs": {"Master": {"template": template()}}},
        ),
    ],
)
def test_a_suspended_manifest_is_resumed(manifest):
    engine = loaded(node("a"), manifest)
    answer = engine.why("train")
    assert (answer.cause, [each.kind for each in answer.remedies]) == ("gated", ["resume"])
    assert "Not judged" not in answer.text()
    assert starts_with(engine, answer.remedies[0], "train")
    assert len(engine.bindings) == 1


def test_a_stateful_set_gets_local_volumes_where_its_pods_can_run():
    local = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
    claim = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "local",
        "resources": {"requests": {"storage": "5Gi"}},
    }
    spec = {
        "replicas": 2,
        "selector": {"matchLabels": {"app": "x"}},
        "template": template(meta={"labels": {"app": "x"}}, restartPolicy="Always"),
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}],
    }
    storage = obj("storage.k8s.io/v1", "StorageClass", "local", **local)
    engine = loaded(node("a", 0), node("b"), node("c"), storage, obj("apps/v1", "StatefulSet", "db", spec=spec))
    remedy = engine.why("sts/db").remedies[0]
    assert (remedy.kind, remedy.count, remedy.who) == ("add-volumes", 2, "administrator")
    volumes = [json.loads(command[2])["spec"] for command in remedy.commands if command[0] == "printf"]
    terms = (each["nodeAffinity"]["required"]["nodeSelectorTerms"][0] for each in volumes)
    assert sorted(term["matchExpressions"][0]["values"] for term in terms) == [["b"], ["c"]]
    assert [each["claimRef"]["name"] for each in volumes] == ["data-db-0", "data-db-1"]
    assert {each["capacity"]["storage"] for each in volumes} == {"5Gi"}
    assert starts_with(engine, remedy, "sts/db")


def test_a_rollout_that_its_old_pods_block_may_stop_one_first():
    labels = {"labels": {"app": "x"}}
    each = template(0, meta=labels, affinity=apart(HOST), restartPolicy="Always")
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "x"}}, "template": each}
    of_web = owned_by("apps/v1", "Deployment", "web")
    sets = [dumped(obj("apps/v1", "ReplicaSet", f"web-{age}", of_web, spec=spec)) for age in ("old", "new")]
    old, new = ({**labels, **owned_by("apps/v1", "ReplicaSet", f"web-{age}")} for age in ("old", "new"))
    pods = [running(f"web-old-{name}", 0, name, old, affinity=apart(HOST)) for name in "ab"]
    pods.append(dumped(pod("web-new-a", 0, meta=new, affinity=apart(HOST)), phase="Pending"))
    web = dumped(obj("apps/v1", "Deployment", "web", spec=spec), replicas=3)
    remedy = loaded(node("a"), node("b"), web, *sets, *pods).why("deploy/web").remedies[0]
    assert (remedy.kind, remedy.count, remedy.who) == ("raise-max-unavailable", 1, "owner")
    (command,) = remedy.commands
    assert json.loads(command[-1])[0]["value"] == {"rollingUpdate": {"maxUnavailable": 1}}


def test_a_new_toleration_leaves_the_others_as_they_are():
    default = {"key": "node.kubernetes.io/not-ready", "operator": "Exists", "tolerationSeconds": 300}
    tainted = node("a", taints=[{"key": "gpu", "effect": "NoSchedule"}])
    (command,) = loaded(tainted, dumped(pod("p", tolerations=[default]))).why("p").remedies[0].commands
    added = {"key": "gpu", "operator": "Exists", "effect": "NoSchedule"}
    assert json.loads(command[-1]) == [{"op": "add", "path": "/spec/tolerations/-", "value": added}]


def test_a_pod_group_is_replaced_together_with_its_pods():
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 2}}})
    members = [pod(name, 4, schedulingGroup={"podGroupName": "g"}) for name in ("g-0", "g-1")]
    answer = loaded(node("a"), priority_class("high", 9), pod("old", nodeName="a"), group, *members).why("g")
    patch, replace = answer.remedies[0].commands
    assert patch[2:6] == ("podgroup.scheduling.k8s.io/g", "pod/g-0", "pod/g-1", "--namespace=default")
    assert replace[:3] == ("kubectl", "replace", "--force")


def test_a_volcano_job_is_submitted_again_without_the_names_of_its_generated_claims():
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    volumes = [{"mountPath": "/data", "volumeClaim": claim, "volumeClaimName": "train-pvc-x"}]
    train = dumped(vcjob("train", 1, template(nodeSelector={"pool": "x"}), volumes=volumes))
    first = pod(
        "train-worker-0", meta=owned_by("batch.volcano.sh/v1alpha1", "Job", "train"), nodeSelector={"pool": "x"}
    )
    remedy = loaded(node("a"), train, dumped(first)).why("train").remedies[0]
    assert {"op": "remove", "path": "/spec/volumes/0/volumeClaimName"} in json.loads(remedy.commands[0][6])
    assert "claims that Volcano has created for it are deleted" in remedy.text


def test_one_refusal_is_quoted_once():
    message = 'pods "web-{}" is forbidden: exceeded quota'
    failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": message.format("a")}
    spec = {
        "replicas": 1,
        "selector": {"matchLabels": {"app": "x"}},
        "template": template(meta={"labels": {"app": "x"}}),
    }
    web = dumped(obj("apps/v1", "ReplicaSet", "web", spec=spec), replicas=0, conditions=[failure])
    event = {**refused("ReplicaSet", "web"), "message": f"Error creating: {message.format('b')}"}
    assert len(loaded(node("a"), running("dns", 0), quota(1), web, event).why("web").reported) == 1


def test_a_job_that_is_submitted_again_needs_room_for_its_failed_pods_too():
    selector = {"nodeSelector": {"pool": "x"}}
    train = dumped(job("train", 2, template(**selector), scheduling=None), failed=1)
    left = dumped(pod("train-x", meta=OF_TRAIN, **selector), phase="Pending")
    assert parts(loaded(node("a"), node("b"), train, left).why("job/train").remedies[0]) == [("remove-selector", None)]
    assert parts(loaded(node("a"), train, left).why("job/train").remedies[0])[1:] == [("add-nodes", 1)]


def test_the_job_of_a_cron_job_is_edited_itself():
    selector = {"nodeSelector": {"pool": "x"}}
    train = dumped(job("train", 1, template(**selector), scheduling=None), active=1)
    train["metadata"] |= owned_by("batch/v1", "CronJob", "nightly")
    waiting = dumped(pod("train-x", meta=OF_TRAIN, **selector), phase="Pending")
    remedy = loaded(node("a"), train, waiting).why("cronjob/nightly").remedies[0]
    assert remedy.commands[0][:3] == ("kubectl", "patch", "job/train")
    assert "edit the CronJob too" in remedy.text


def test_the_reason_of_the_api_server_is_the_headline():
    message = 'Error creating: pods "train-" is forbidden: serviceaccount "ci" not found'
    train, event = dumped(job("train", 1, scheduling=None), ready=0), refused("Job", "train") | {"message": message}
    (answer,) = loaded(node("a"), running("dns", 0), train, event).why()
    assert answer.summary.endswith('is not modelled: serviceaccount "ci" not found')
    assert "Likely reasons" not in answer.text()


@pytest.mark.parametrize(("created", "causes"), [(EARLY, ["not-started"]), (LATE, [])])
def test_a_pod_that_names_a_node_without_a_kubelet_is_stuck(created, causes):
    pinned = dumped(pod("p", meta={"creationTimestamp": created}, nodeName="a"), phase="Pending")
    dns = running("dns", 0, meta={"creationTimestamp": LATE})
    assert [answer.cause for answer in loaded(node("a"), dns, pinned).why()] == causes


@pytest.mark.parametrize("gpus", [8, 1])
def test_a_count_behind_a_backlog_is_exact_and_takes_few_trials(gpus):
    full = [each for at in range(110) for each in (node(f"n{at}"), pod(f"old-{at}", nodeName=f"n{at}"))]
    engine = loaded(*full, *(pod(f"ahead-{at}", 2) for at in range(100)), pod("last", gpus))
    answer = engine.why("last")
    remedy = answer.remedies[0]
    assert (remedy.kind, remedy.count) == ("add-nodes", 101 if gpus == 8 else 26)
    assert answer.trials <= (10 if gpus == 8 else 16)


@pytest.mark.parametrize(("priority", "nodes"), [(0, 2), (-1, 1)])
def test_a_younger_pod_of_the_same_priority_may_take_a_new_node(priority, nodes):
    own = dumped(pod("p", meta={"creationTimestamp": EARLY}), phase="Pending")
    rival = dumped(pod("rival", meta={"creationTimestamp": LATE}, priority=priority), phase="Pending")
    remedies = loaded(node("a"), running("old"), own, rival).why("p").remedies
    assert next(each.count for each in remedies if each.kind == "add-nodes") == nodes
