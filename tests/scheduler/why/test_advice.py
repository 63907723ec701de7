"""Which remedies ``why`` offers and which it must not, and which caveats an answer carries."""

import json

import pytest

from gangsched_framework.objects import QUEUE_NAME
from tests.scheduler.cli.command import gangsched
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    as_list,
    conf,
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    priority_class,
    queue,
    template,
    vcjob,
    with_change,
)

CLASSES = priority_class("low", 1), priority_class("high", 9)


def remedies(*manifests, config=None):
    return {each.kind: each for each in loaded(*manifests, config=config).why("train").remedies}


def as_json(*args, stdin):
    return json.loads(gangsched(*args, "-o", "json", stdin=stdin).stdout)


def running(name="old", queue="default", **spec):
    meta = {"annotations": {QUEUE_NAME: queue}}
    return {**pod(name, meta=meta, nodeName="n", **spec), "status": {"phase": "Running"}}


@pytest.mark.parametrize(
    "key",
    ["team", "node-role.kubernetes.io/master", "ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted"],
)
def test_only_an_ordinary_taint_is_tolerated(key):
    found = remedies(node("m"), node("n", taints=[{"key": key, "effect": "NoSchedule"}]), job("train"))
    assert ("add-toleration" in found) == (key == "team")


@pytest.mark.parametrize(
    ("gate", "source", "offered"),
    [("mine", dict, True), ("mine", dumped, False), ("kueue.x-k8s.io/topology", dict, False)],
)
def test_only_the_users_own_gate_is_removed(gate, source, offered):
    assert bool(remedies(node("n"), source(pod("train", schedulingGates=[{"name": gate}])))) == offered


@pytest.mark.parametrize(
    ("fields", "ends"),
    [({}, True), ({"restartPolicy": "Always"}, False), ({"meta": owned_by("apps/v1", "ReplicaSet", "web")}, False)],
)
def test_nobody_is_told_to_wait_for_a_service(fields, ends):
    assert ("wait-for-jobs" in remedies(node("n"), pod("old", nodeName="n", **fields), pod("train"))) == ends


def test_a_lower_minimum_keeps_every_role():
    train = vcjob("train", 3)
    assert remedies(node("n", 16), train)["lower-minimum"].text.endswith("must be able to run at that size")
    train["spec"]["tasks"].insert(0, {"name": "ps", "replicas": 2, "template": template(0)})
    assert "lower-minimum" not in remedies(node("n", 4), train)


def test_missing_members_become_more_replicas():
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 3}}})
    manifests = node("n", 32), group, job("train", 2, template(schedulingGroup={"podGroupName": "g"}), scheduling=None)
    edited, _ = with_change(manifests, None, remedies(*manifests)["add-members"].change.document())
    assert loaded(*edited).why("train").bound == 3


def test_a_higher_priority_names_its_victim_and_applies_to_a_running_engine():
    engine = loaded(*CLASSES, node("n"), running(priorityClassName="low"), job("train", 1))
    engine.run()
    (remedy,) = (each for each in engine.why("train").remedies if each.kind == "raise-priority")
    assert remedy.text == "raise its priority to 9 with priorityClassName high; this evicts 1 pod: default/old"
    remedy.apply(engine)
    engine.apply(remedy.change.workloads[0].manifest)  # the engine already has this manifest
    engine.run()
    assert (list(engine.evicted), len(engine.bindings)) == (["default/old"], 1)


def test_preemption_is_enabled_in_a_kube_profile():
    profile = {"plugins": {"multiPoint": {"disabled": [{"name": "DefaultPreemption"}]}}}
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [profile],
    }
    found = remedies(node("n"), running(), job("train", 1, template(priority=5)), config=config)
    assert found["change-config"].evicts == ("default/old",)


@pytest.mark.parametrize(
    ("actions", "plugins", "queues", "kind", "words"),
    [
        ("", "capacity", ({"deserved": {GPU: 8}}, {}), "change-config", "add the action reclaim"),
        (", reclaim", "overcommit capacity", ({"deserved": {GPU: 8}}, {}), "change-config", "the plugin overcommit"),
        (", reclaim", "capacity", ({}, {}), "raise-queue-deserved", "queue a to 8 GPUs"),
        (", reclaim", "capacity", ({"deserved": {GPU: 8}}, {"reclaimable": False}), "allow-reclaim", "queue b"),
    ],
)
def test_why_nothing_is_reclaimed(actions, plugins, queues, kind, words):
    config = conf(f"enqueue, allocate{actions}", f"predicates {plugins}")
    config["tiers"][0]["plugins"][1]["enableReclaimable"] = False
    old = running(queue="b", schedulerName="volcano")
    manifests = node("n"), queue("a", **queues[0]), queue("b", **queues[1]), old, vcjob("train", 1, queue="a")
    remedy = remedies(*manifests, config=config)[kind]
    assert (words in remedy.text, remedy.evicts) == (True, ("default/old",))


def test_why_nothing_is_preempted_in_a_full_queue():
    manifests = *CLASSES, node("n"), running(schedulerName="volcano"), vcjob("train", 1, priorityClassName="high")
    remedy = remedies(*manifests, config=conf())["change-config"]
    edited, config = with_change(manifests, conf(), remedy.change.document())
    assert loaded(*edited, config=config).why("train").details == ("It evicts 1 pod: default/old.",)


def test_the_holders_of_the_admission_budget_go():
    spec = {"minMember": 1, "minResources": {GPU: 8}}
    leftover = obj(VOLCANO, "PodGroup", "left", spec=spec, status={"phase": "Inqueue"})
    assert "podgroup/default/left" in remedies(node("n"), leftover, vcjob("train", 1))["delete-jobs"].text
    found = remedies(node("n", 10), queue("idle", guarantee={"resource": {GPU: 6}}), vcjob("train", 1))
    assert found["lower-queue-guarantee"].text == "lower the guarantee of queue idle to 2 GPUs"


@pytest.mark.parametrize("nodes", ["1", "1xcpu=32,pods=9"])
@pytest.mark.parametrize("known_by", ["manifest", "pod"])
def test_added_nodes_run_the_daemon_sets(known_by, nodes):
    agent = obj("apps/v1", "DaemonSet", "agent", spec={"template": template(0, 2, restartPolicy="Always")})
    if known_by == "pod":
        agent = pod("agent-1", 0, 2, owned_by("apps/v1", "DaemonSet", "agent"), nodeName="n")
    manifests = node("n"), agent, pod("old", 0, 30, nodeName="n"), job("train", 2, template(0, 16))
    assert remedies(*manifests)["add-nodes"].count == 2
    assert as_json("whatif", "-f", "-", "--add-nodes", nodes, stdin=as_list(manifests))["starts"] == []


def test_a_caveat_goes_only_to_the_job_that_it_touches():
    managed = [job(name, 1, managedBy="example.com/other") for name in "ab"]
    managed[1]["metadata"]["namespace"] = "lab"
    config = conf(second="predicates usage deviceshare")
    engine = loaded(node("n", 64), *managed, job("b", 1), vcjob("v"), config=config, on_warning=len)
    assert engine.why("lab/b").not_modelled == ("Job/b: spec.managedBy: is not modelled and decides nothing here",)
    assert engine.why("default/b").not_modelled == ()
    assert engine.why("v").not_modelled == ("Volcano's plugin usage is not modelled",)


@pytest.mark.parametrize("command", ["why train", "run", "whatif --add-nodes 1"])
def test_caveats_are_part_of_the_output(command):
    text = as_list([node("n"), pod("train", meta={"annotations": {"yunikorn.apache.org/task-group-name": "a"}})])
    (rule,) = as_json(*command.split(), "-f", "-", stdin=text)["notModelled"]
    assert rule.startswith("YuniKorn")
    assert rule in gangsched(*command.split(), "-f", "-", stdin=text).stdout


@pytest.mark.parametrize("command", ["why", "run", "whatif --add-nodes 1", "explain p", "top jobs"])
def test_every_question_takes_a_policy(command):
    text = as_list([node("n"), pod("p")])
    assert gangsched(*command.split(), "-f", "-", "--policy", "fifo", stdin=text).exit_code == 0


def test_a_queue_is_not_missing_because_its_name_is_in_a_message():
    small = pod("train", 1, meta={"annotations": {QUEUE_NAME: "2"}, "creationTimestamp": "2026-01-01T00:00:01Z"})
    answer = loaded(node("n", 9), running(), pod("job-2"), small, policy="strict-fifo").why("train")
    assert (answer.cause, "job-2" in answer.summary, "exist" in answer.summary) == ("queue", True, False)


@pytest.mark.parametrize("policy", ["kube", "fifo", "strict-fifo", "easy"])
def test_the_place_in_the_queue_counts_the_jobs_that_were_tried(policy):
    engine = loaded(node("n"), running(), *(job(name, 1) for name in "abc"), policy=policy)
    assert [engine.why(name).forecast.position for name in "abc"] == [1, 2, 3]
