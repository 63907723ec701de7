"""A trial follows what the printed commands do in a cluster, where other jobs act between two steps."""

import pytest
from attrs import evolve

from gangsched.why.model import Change
from gangsched.why.remedies.arrival import apply_with_job_last
from tests import dump_manifests as dump
from tests import kueue_manifests as kueue
from tests.dump_manifests import admitted_job, at, pending_job
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    conf,
    job,
    loaded,
    node,
    obj,
    pod,
    priority_class,
    queue,
    template,
    vcjob,
)
from tests.scheduler.why.situations import kinds


def dumped_vcjob(name, minute, phase, on="", **spec):
    """A Volcano Job of one pod with its PodGroup. It has its pod once it is admitted."""
    owner = dump.dumped(vcjob(name, 1, template(**spec), minAvailable=1), at(minute), state={"phase": "Pending"})
    group = obj(VOLCANO, "PodGroup", f"{name}-g", spec={"minMember": 1, "minResources": {GPU: 8}})
    marks = {"scheduling.k8s.io/group-name": f"{name}-g", "volcano.sh/job-name": name, "volcano.sh/task-spec": "worker"}
    member = pod(f"{name}-worker-0", meta={"annotations": marks}, schedulerName="volcano", nodeName=on, **spec)
    pods = [] if phase == "Pending" else [dump.dumped(member, at(minute), owner, phase="Running" if on else "Pending")]
    return [owner, dump.dumped(group, at(minute), owner, phase=phase), *pods]


def in_kueue(quota, *jobs, gpus=64, **spec):
    return loaded(kueue.node(gpus=gpus), kueue.flavor(), *kueue.queue("x", quota, **spec), *jobs)


def waits(answer):
    return [part.text for remedy in answer.remedies for part in remedy.parts if part.kind == "wait-for-jobs"]


# --- a job that is submitted again ------------------------------------------------------------------------------------


@pytest.mark.parametrize("has_rival", [False, True])
def test_it_loses_volcanos_admission(has_rival):
    mine = dumped_vcjob("mine", 1, "Inqueue", nodeSelector={"zone": "none"})
    rival = dumped_vcjob("rival", 2, "Pending", nodeSelector={"zone": "none"}) if has_rival else []
    engine = loaded(node("a"), node("b"), queue("default", capability={GPU: 8}), *mine, *rival, config=conf())
    assert ("remove-selector" in kinds(engine.why("vcjob/mine"))) != has_rival


@pytest.mark.parametrize("has_rival", [False, True])
def test_it_loses_kueues_quota(has_rival):
    mine = admitted_job("mine", 1, on="")
    for spec in mine[0]["spec"]["template"]["spec"], mine[2]["spec"]:
        spec["nodeSelector"] = {"pool": "a", "zone": "none"}
    engine = in_kueue(1, *mine, *(pending_job("rival", 1, at(5)) if has_rival else ()))
    assert ("remove-selector" in kinds(engine.why("job/mine"))) != has_rival


@pytest.mark.parametrize("has_rival", [False, True])
def test_it_loses_its_place_in_kueues_line(has_rival):
    tainted = kueue.kueue("ResourceFlavor", "a", nodeTaints=[{"key": "team", "effect": "NoSchedule"}])
    rival = pending_job("rival", 1, at(5))
    for spec in rival[0]["spec"]["template"]["spec"], rival[1]["spec"]["podSets"][0]["template"]["spec"]:
        spec["tolerations"] = [{"key": "team", "operator": "Exists"}]
    objects = kueue.node(), tainted, *kueue.queue("x", 1, queueingStrategy="StrictFIFO")
    answer = loaded(*objects, *pending_job("mine", 1), *(rival if has_rival else ())).why("job/mine")
    assert ("add-toleration" in kinds(answer)) != has_rival


# --- waiting ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("holders", [{"a": 1, "b": 1}, {"a": 2}])
@pytest.mark.parametrize("has_rival", [False, True])
def test_a_smaller_job_takes_the_quota_that_is_freed_first(holders, has_rival):
    running = [each for name, pods in holders.items() for each in admitted_job(name, pods)]
    engine = in_kueue(2, *running, *pending_job("mine", 2), *(pending_job("small", 1, at(5)) if has_rival else ()))
    assert bool(waits(engine.why("job/mine"))) != has_rival


@pytest.mark.parametrize("has_rival", [False, True])
def test_a_smaller_job_takes_the_room_that_is_freed_first(has_rival):
    running = pod("a", 4, nodeName="n"), pod("b", 4, nodeName="n")
    engine = loaded(node("n"), *running, job("mine", 1), *([pod("small", 4)] if has_rival else ()))
    assert bool(waits(engine.why("job/mine"))) != has_rival


def test_nobody_waits_for_a_job_that_itself_waits_in_the_cluster():
    engine = in_kueue(1, *pending_job("first", 2), *pending_job("mine", 2, at(5)))
    engine.apply(*kueue.queue("x", 2))  # only the model has admitted `first` so far
    answer = engine.why("job/mine")
    assert "job/default/first" in answer.summary
    assert (waits(answer), "delete-jobs" in kinds(answer)) == ([], True)


# --- other jobs -------------------------------------------------------------------------------------------------------


def test_a_preempted_job_is_not_first_told_to_outrank_its_preemptor():
    classes = priority_class("low", 1), priority_class("high", 9)
    engine = loaded(node("n"), *classes, job("mine", 1, template(priorityClassName="low")))
    engine.run()
    engine.apply(job("urgent", 1, template(priorityClassName="high")))
    engine.run()
    assert kinds(engine.why("job/mine")) == ["add-nodes", "wait-for-jobs", "raise-priority"]


def test_a_blocked_head_of_a_lender_has_two_remedies():
    lender = kueue.queue("l", 2, cohortName="c", queueingStrategy="StrictFIFO")
    engine = kueue.cluster(*lender, *kueue.queue("x", 0, cohortName="c"), kueue.job("a", "l"), kueue.job("b", "l", 2))
    engine.run()
    engine.apply(kueue.job("mine", "x"))
    texts = {each.kind: each.text for each in engine.why("job/mine").remedies}
    assert texts["raise-nominal-quota"] == f"raise the nominalQuota of ClusterQueue x to {GPU}=1 in flavor a"
    assert texts["set-queueing-strategy"].startswith("set the queueingStrategy of ClusterQueue l to BestEffortFIFO")


@pytest.mark.parametrize(
    ("action", "end"), [("AbortJob", "ends (policy PodEvicted: AbortJob)"), ("RestartJob", "fails for good (maxRetry)")]
)
def test_a_remedy_names_the_rule_that_ends_its_victim(action, end):
    classes = priority_class("low", 1), priority_class("high", 9)
    old = vcjob("old", 1, priorityClassName="low", maxRetry=1, policies=[{"event": "PodEvicted", "action": action}])
    config = conf("enqueue, allocate, preempt", "predicates")
    config["tiers"][0]["plugins"][1]["enablePreemptable"] = False
    engine = loaded(node("n"), *classes, old, config=config)
    engine.run()
    engine.apply(vcjob("mine", 1, priorityClassName="low"))
    remedy = engine.why("vcjob/mine").remedies[0]
    assert remedy.text.endswith(f"; VolcanoJob/default/old then {end}")


def test_a_higher_priority_replaces_the_users_own_pod_group_while_others_wait():
    gang = {"schedulingPolicy": {"gang": {"minCount": 1}}, "priority": 0}
    group = dump.dumped(obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec=gang))
    member = {"schedulingGroup": {"podGroupName": "g"}}
    owner = dump.dumped(job("j", 1, template(**member), scheduling=None), active=1)
    mine = dump.dumped(pod("j-0", priority=0, **member), owner=owner, phase="Pending")
    others = dump.pod("old", on="n"), dump.dumped(pod("rival", priority=0), phase="Pending")
    answer = loaded(node("n"), priority_class("high", 9), group, owner, mine, *others).why("job/j")
    assert "raise-priority" in kinds(answer)


def test_a_job_that_comes_last_does_not_stay_gated_until_the_queues_flush():
    gang = {"schedulingPolicy": {"gang": {"minCount": 2}}}
    group = dump.dumped(obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec=gang))
    engine = loaded(node("n"), group, *(dump.pod(name, schedulingGroup={"podGroupName": "g"}) for name in "ab"))
    late = [evolve(engine.core.pod(f"default/{name}"), uid=f"new-{name}") for name in "ab"]
    apply_with_job_last(engine, Change(), late, lambda fork: fork.run())
    engine.run_ready()
    assert engine.bindings == {"default/a": "n", "default/b": "n"}


def test_a_job_behind_a_backlog_hears_its_own_share_of_new_nodes_and_may_go_first():
    full = node("n"), dump.dumped(pod("old", nodeName="n", priority=2_000_000_000), phase="Running")
    waiting = [dump.dumped(pod(name, priority=0), phase="Pending") for name in "abcde"]
    answer = loaded(*full, priority_class("high", 9), *waiting).why("pod/a")
    few, many = answer.remedies[:2]
    assert [(each.kind, each.count) for each in few.parts] == [("add-nodes", 1), ("raise-priority", 9)]
    assert (many.kind, many.count, answer.forecast.position) == ("add-nodes", 5, 1)
    assert "it uses 1 of the new nodes; kube-scheduler may try all other jobs of its priority first" in many.text
    assert "(if the order of the queue holds, 1 will do)" in many.text
    assert "will do" not in loaded(*full, *waiting).why("pod/e").remedies[0].text
