"""The nodes that a remedy adds: what they are like, how many it takes, and who gets them first."""

import json

import pytest

from gangsched import Engine
from gangsched.why.wording import at_least
from gangsched_framework.testing import make_node, make_pod
from tests.scheduler.why.manifests import (
    as_list,
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    quota,
    template,
)
from tests.scheduler.why.situations import (
    EARLY,
    HOST,
    LATE,
    OF_TRAIN,
    apart,
    as_json,
    plain,
    remedies_of_train,
    running_on,
    starts_with,
)

ZONE = "topology.kubernetes.io/zone"


def parts(remedy):
    return [(each.kind, each.count) for each in remedy.parts]


def test_new_nodes_first_go_to_the_pods_that_exist():
    train = dumped(job("train", 1, scheduling=None, suspend=True))
    train["metadata"]["creationTimestamp"] = EARLY
    rival = dumped(pod("rival", meta={"creationTimestamp": LATE}), phase="Pending")
    answer = loaded(node("a"), running_on("old"), rival, train).why("job/train")
    assert parts(answer.remedies[0]) == [("resume", None), ("add-nodes", 2)]


def test_a_job_that_is_submitted_again_loses_its_nodes_to_a_waiting_pod():
    selector = {"nodeSelector": {HOST: "a"}}
    train = dumped(job("train", 2, template(**selector), scheduling=None), active=2)
    own = running_on("train-0", meta=OF_TRAIN, **selector), dumped(pod("train-1", meta=OF_TRAIN, **selector))
    rival = dumped(pod("rival", **selector), phase="Pending")

    def kinds(*others):
        return [each.kind for each in loaded(node("a"), node("b"), train, *own, *others).why("job/train").remedies]

    assert "remove-selector" in kinds()
    assert "remove-selector" not in kinds(rival)


def test_a_quota_and_new_zones_together():
    each = template(1, meta={"labels": {"app": "x"}}, affinity=apart(ZONE))
    engine = loaded(node("a", labels={ZONE: "a"}), quota(2), job("train", 3, each, scheduling=None))
    remedy = next(each for each in engine.why("job/train").remedies if ("add-nodes", 2) in parts(each) or each.steps)
    assert "raise-quota" in dict(parts(remedy))
    assert starts_with(engine, remedy, "job/train")


def test_three_causes_take_a_pair_within_a_pair():
    engine = loaded(node("a"), quota(8), dumped(job("train", 2, scheduling=None, suspend=True)), running_on("dns", 0))
    (remedy,) = engine.why("job/train").remedies
    assert [step["kind"] for step in remedy.document()["steps"]] == ["resume", "pair"]
    assert parts(remedy) == [("resume", None), ("raise-quota", None), ("add-nodes", 1)]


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


def test_a_job_that_is_submitted_again_needs_room_for_its_failed_pods_too():
    selector = {"nodeSelector": {"pool": "x"}}
    train = dumped(job("train", 2, template(**selector), scheduling=None), failed=1)
    left = dumped(pod("train-x", meta=OF_TRAIN, **selector), phase="Pending")
    assert parts(loaded(node("a"), node("b"), train, left).why("job/train").remedies[0]) == [("remove-selector", None)]
    assert parts(loaded(node("a"), train, left).why("job/train").remedies[0])[1:] == [("add-nodes", 1)]


@pytest.mark.quick(every=2)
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
    remedies = loaded(node("a"), running_on("old"), own, rival).why("p").remedies
    assert next(each.count for each in remedies if each.kind == "add-nodes") == nodes


@pytest.mark.quick(only=["manifest-1", "pod-1xcpu=32,pods=9"])
@pytest.mark.parametrize("nodes", ["1", "1xcpu=32,pods=9"])
@pytest.mark.parametrize("known_by", ["manifest", "pod"])
def test_added_nodes_run_the_daemon_sets(known_by, nodes):
    agent = obj("apps/v1", "DaemonSet", "agent", spec={"template": template(0, 2, restartPolicy="Always")})
    if known_by == "pod":
        agent = pod("agent-1", 0, 2, owned_by("apps/v1", "DaemonSet", "agent"), nodeName="n")
    manifests = node("n"), agent, pod("old", 0, 30, nodeName="n"), job("train", 2, template(0, 16))
    assert remedies_of_train(*manifests)["add-nodes"].count == 2
    assert as_json("whatif", "-f", "-", "--add-nodes", nodes, stdin=as_list(manifests))["starts"] == []


def test_pods_that_refuse_to_share_a_zone_get_a_new_zone_each():
    term = {"labelSelector": {"matchLabels": {"app": "x"}}, "topologyKey": ZONE}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    each = template(1, meta={"labels": {"app": "x"}}, affinity=apart)
    answer = loaded(node("a", labels={ZONE: "a"}), job("train", 3, each)).why("job/train")
    assert "; 1 fits." in answer.summary
    remedy = next(each for each in answer.remedies if each.kind == "add-nodes")
    assert [new.labels[ZONE] for new in remedy.change.add] == ["new-1", "new-2"]


def test_sizes_are_rounded_up():
    assert at_least("memory", 18632 * 2**20) == "18.196Gi memory"
    assert at_least("memory", 16 * 2**30) == "16Gi memory"


def test_the_only_node_is_copied_without_its_control_plane_role():
    role = "node-role.kubernetes.io/control-plane"
    only = node("n", labels={role: ""}, taints=[{"key": role, "effect": "NoSchedule"}])
    (remedy,) = loaded(only, pod("j")).why("j").remedies
    assert remedy.text.endswith("as a worker")
    assert role not in str(remedy.document())


def test_added_nodes_are_workers():
    control = node("a", labels={"node-role.kubernetes.io/control-plane": ""})
    assert "like n " in loaded(control, node("n"), plain(size=3)).why("j").remedies[0].text


def test_without_any_node_there_is_none_to_copy():
    answer = loaded(job("j")).why("j")
    assert (answer.cause, answer.remedies) == ("capacity", ())


def test_a_pod_that_is_too_large_gets_a_larger_copy_of_the_largest_node():
    nodes = node("a", 2, {"model": "small"}), node("b", 8, {"model": "large"}), node("c", 4, {"model": "medium"})
    remedy = next(each for each in loaded(*nodes, pod("p", 16)).why("p").remedies if each.kind == "add-larger-nodes")
    assert [each["metadata"]["labels"]["model"] for each in remedy.change.document()["add"]] == ["large"]


def test_a_node_that_lacks_only_pod_slots():
    engine = Engine()
    engine.apply(make_node("n0").capacity(cpu=8, pods=0).obj(), make_pod("p").requests(cpu=1).obj())
    assert "add 1 node like n0 but with 1 pod slot" in [remedy.text for remedy in engine.why("pod/p").remedies]
