"""What keeps a job out of a queue of Volcano, and why it evicts nobody."""

import pytest

from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    conf,
    dumped,
    loaded,
    node,
    obj,
    pod,
    priority_class,
    queue,
    template,
    vcjob,
    with_change,
)
from tests.scheduler.why.situations import (
    CLASSES,
    holder,
    remedies_of_train,
    running,
    running_in_queue,
    started,
    torch,
)

EVICTING = conf("allocate, preempt, reclaim", "predicates proportion")


def hierarchy():
    config = conf(second="predicates capacity")
    config["tiers"][1]["plugins"][1]["enableHierarchy"] = True
    return config


def siblings(**parent):
    queues = queue("p", parent="root", capability={GPU: 4}, **parent), queue("a", parent="p"), queue("b", parent="p")
    jobs = vcjob("first", 1, template(4), queue="a"), vcjob("j", 1, template(4), queue="b")
    return {each.kind: each for each in loaded(node("n"), *queues, *jobs, config=hierarchy()).why("j").remedies}


def test_a_misspelt_queue_gets_a_hint():
    assert (
        "there is a queue research"
        in loaded(node("n"), queue("research"), vcjob("j", 1, queue="reserch")).why("j").summary
    )


def test_pods_that_forbid_preemption_are_counted():
    old = started(meta={"annotations": {"volcano.sh/preemptable": "false"}}, schedulerName="volcano")
    config = conf("enqueue, allocate, preempt", "predicates")
    answer = loaded(node("n"), old, pod("p", priority=5, schedulerName="volcano"), config=config).why("p")
    assert "volcano.sh/preemptable is false on 1 running pod" in answer.preemption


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
    old = running_in_queue(queue="b", schedulerName="volcano")
    manifests = node("n"), queue("a", **queues[0]), queue("b", **queues[1]), old, vcjob("train", 1, queue="a")
    remedy = remedies_of_train(*manifests, config=config)[kind]
    assert (words in remedy.text, remedy.evicts) == (True, ("default/old",))


def test_why_nothing_is_preempted_in_a_full_queue():
    manifests = (
        *CLASSES,
        node("n"),
        running_in_queue(schedulerName="volcano"),
        vcjob("train", 1, priorityClassName="high"),
    )
    remedy = remedies_of_train(*manifests, config=conf())["change-config"]
    edited, config = with_change(manifests, conf(), remedy.change.document())
    assert loaded(*edited, config=config).why("train").details == ("It evicts 1 pod: default/old.",)


def test_the_holders_of_the_admission_budget_go():
    spec = {"minMember": 1, "minResources": {GPU: 8}}
    leftover = obj(VOLCANO, "PodGroup", "left", spec=spec, status={"phase": "Inqueue"})
    assert "podgroup/default/left" in remedies_of_train(node("n"), leftover, vcjob("train", 1))["delete-jobs"].text
    found = remedies_of_train(node("n", 10), queue("idle", guarantee={"resource": {GPU: 6}}), vcjob("train", 1))
    assert found["lower-queue-guarantee"].text == "lower the guarantee of queue idle to 2 GPUs"


def test_reclaim_before_allocate_keeps_a_pod_pipelined():
    running = pod("old", 1, nodeName="n", schedulerName="volcano")
    running["status"] = {"phase": "Running"}
    manifests = [node("n"), queue("b"), running, vcjob("j", 1, template(1), queue="b")]
    config = conf("enqueue, reclaim, allocate")
    answer = loaded(*manifests, config=config).why("j")
    assert answer.summary.startswith("reclaim runs before allocate")
    manifests, config = with_change(manifests, config, answer.document()["remedies"][0]["change"])
    assert config["actions"] == "enqueue, allocate, reclaim"
    assert loaded(*manifests, config=config).why("j").state == "running"


# --- Volcano --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("others", "words"),
    [
        ([queue("a"), *holder("h", "a")], "it evicts only in the job's own queue, default"),
        ([running()], "Volcano evicts no pod of another scheduler"),
        (holder("h", size=4), "the priority of its PodGroup counts (0), not that of its pods (9)"),
    ],
)
def test_the_answer_says_whom_preempt_cannot_reach(others, words):
    own = vcjob("j", 1, template(priorityClassName="high"))
    config = conf("allocate, preempt", "predicates")
    assert words in loaded(node("n"), priority_class("high", 9), *others, own, config=config).why("j").preemption


def test_min_resources_above_the_requests_are_named_and_lowered():
    policy = {"schedulingPolicy": {"minResources": {"cpu": "64"}}}
    answer = loaded(node("n"), torch(1, template(0, schedulerName="volcano"), runPolicy=policy), config=conf()).why("j")
    assert "more than the 2 CPUs of its pods" in answer.details[0]
    (edit,) = answer.remedies[0].change.workloads
    assert edit.manifest["spec"]["runPolicy"]["schedulingPolicy"]["minResources"] == {"cpu": "2"}
    assert "and minResources with it" in answer.remedies[-1].text


def test_proportion_ignores_deserved_and_reclaims_by_weight():
    queues = queue("a"), queue("b", deserved={GPU: 6})
    own = vcjob("j", 1, template(6), queue="b")
    answer = loaded(node("n"), *queues, *holder("h", "a", 4), own, config=EVICTING).why("j")
    assert any("Only the plugin capacity reads" in line for line in answer.details)
    assert {each.kind: each.count for each in answer.remedies}["raise-queue-weight"] == 3


def test_a_remedy_names_the_job_whose_room_it_takes():
    remedies = siblings(deserved={GPU: 4})
    assert remedies["raise-queue-deserved"].displaces == ("podgroup/default/first",)
    assert remedies["raise-queue-limit"].displaces == ()


def test_no_child_is_to_deserve_more_than_its_parent():
    assert "raise-queue-deserved" not in siblings(deserved={GPU: 2})


def test_a_closed_parent_is_opened_first():
    queues = (dumped(queue(name, parent=parent), state="Closed") for name, parent in (("p", "root"), ("c", "p")))
    answer = loaded(node("n"), *queues, vcjob("j", 1, queue="c"), config=hierarchy()).why("j")
    assert answer.remedies[0].text == "open queue p, then c"


def test_a_node_group_without_nodes_is_named():
    affinity = {"nodeGroupAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": ["g3"]}}
    manifests = node("n", labels={"volcano.sh/nodegroup-name": "g1"}), queue("a", affinity=affinity)
    answer = loaded(*manifests, vcjob("j", 1, queue="a"), config=conf(second="predicates nodegroup")).why("j")
    assert "Queue a requires the node group g3; the nodes are in g1." in answer.details
