"""What the next run of a job needs on the emptied cluster, for ``whatif --fail-on stranded``."""

import pytest

from tests import dump_manifests as dump
from tests import kueue_manifests as kueue
from tests.scheduler.cli.whatif_answers import document, lines
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    dumped,
    node,
    obj,
    owned_by,
    pod,
    priority_class,
    queue,
    quota,
    template,
)
from tests.scheduler.why.situations import plain, running_on, torch

CHECK = "--fail-on", "stranded"
IN_KUEUE = [kueue.node(), kueue.flavor(), *kueue.queue("x", 8)]


def stranded(folder, cluster, *change):
    return [(each["job"], each["cause"]) for each in document(folder, cluster, *change, *CHECK).get("stranded", [])]


def test_a_stranded_job_has_a_row_with_its_cause(tmp_path):
    cluster, summary = [node("a"), node("b", 4), running_on("p")], "pod p needs 8 GPUs; the largest node has 4."
    assert lines(tmp_path, cluster, "--delete", "node/a", *CHECK)[-3:] == [
        "STRANDED WHY, ON THE EMPTIED CLUSTER",
        f"pod/default/p pod-too-large: {summary}",
        "The check FAILS; stranded: pod/default/p.",
    ]


@pytest.mark.parametrize(("workload", "is_stranded"), [(plain(size=2), False), (torch(1, template()), True)])
def test_a_job_without_a_group_needs_one_pod_that_can_work(tmp_path, workload, is_stranded):
    assert bool(stranded(tmp_path, [node("a"), node("b"), workload], "--delete", "node/b")) == is_stranded


@pytest.mark.parametrize(("minimum", "expected"), [(1, []), (2, [("podgroup/default/g", "capacity")])])
def test_an_elastic_gang_needs_only_its_minimum(tmp_path, minimum, expected):
    group = obj(
        "scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": minimum}}}
    )
    pods = (running_on(name, on=name, schedulingGroup={"podGroupName": "g"}) for name in "ab")
    assert stranded(tmp_path, [node("a"), node("b"), dumped(group), *pods], "--add", [node("b", 0)]) == expected


def test_the_next_run_of_a_volcano_group_must_be_admitted_again(tmp_path):
    group = dumped(
        obj(VOLCANO, "PodGroup", "g", spec={"minMember": 1, "queue": "q", "minResources": {GPU: 8}}), phase="Running"
    )
    member = running_on("p", 1, meta={"annotations": {"scheduling.k8s.io/group-name": "g"}}, schedulerName="volcano")
    cluster = [node("a"), queue("q"), group, member]
    assert stranded(tmp_path, cluster, "--add", [queue("q", capability={GPU: 4})]) == [("podgroup/default/g", "queue")]


@pytest.mark.parametrize(("hard", "expected"), [(8, []), (7, [("pod/default/p", "quota")])])
def test_the_emptied_cluster_has_no_other_user_of_a_quota(tmp_path, hard, expected):
    def counting(most):
        amounts = {f"requests.{GPU}": most}
        return dumped(quota(most), hard=amounts, used={f"requests.{GPU}": 12})

    assert stranded(tmp_path, [node("a"), counting(16), running_on("p")], "--add", [counting(hard)]) == expected


def test_a_job_outside_kueue_is_judged_beside_those_in_it(tmp_path):
    cluster = [
        *IN_KUEUE,
        node("a"),
        running_on("p", nodeSelector={"kubernetes.io/hostname": "a"}),
        *dump.admitted_job("j", 1),
    ]
    assert stranded(tmp_path, cluster, "--delete", "node/a") == [("pod/default/p", "constraint")]


def test_a_job_keeps_its_classes_if_others_are_deleted(tmp_path):
    classes = kueue.priority_class(1), kueue.priority_class(2), priority_class("low", 1), priority_class("high", 9)
    mine = kueue.job("j", "x", priority=1)
    mine["spec"]["template"]["spec"]["priorityClassName"] = "low"
    cluster = [*IN_KUEUE, *classes, mine]
    assert stranded(tmp_path, cluster, "--delete", [classes[1], classes[3]]) == []
    assert document(tmp_path, cluster, "--delete", [classes[2]], *CHECK)["stranded"] == [
        {
            "job": "job/default/j",
            "cause": "invalid",
            "summary": "its PriorityClass low is deleted, so the API server refuses its pods.",
        }
    ]


def test_a_change_that_brings_kueue_strands_a_job_above_its_quota(tmp_path):
    cluster = [kueue.node(), kueue.job("j", "x", 4)]
    assert stranded(tmp_path, cluster, "--add", [kueue.flavor(), *kueue.queue("x", 3)]) == [("job/default/j", "queue")]


def test_a_file_of_workloads_is_not_said_to_hold_no_job(tmp_path):
    cluster = [*IN_KUEUE, dump.admitted_job("j", 4)[1]]
    assert document(tmp_path, cluster, "--add", kueue.queue("x", 4), *CHECK) == {"failOn": {"stranded": []}}


def test_a_job_that_the_loss_of_one_pod_ends_is_judged_whole(tmp_path):
    meta = owned_by("batch/v1", "Job", "j")
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 2}}})
    joins = {"schedulingGroup": {"podGroupName": "g"}}
    owner = dumped(plain(size=2, each=template(**joins), backoffLimit=0), active=2)
    cluster = [node("a"), node("b"), dumped(group), owner, *(running_on(on, on=on, meta=meta, **joins) for on in "ab")]
    assert stranded(tmp_path, cluster, "--drain", "a") == [("podgroup/default/g", "constraint")]


def test_a_deleted_pod_is_not_stranded(tmp_path):
    assert stranded(tmp_path, [node("a"), running_on("p")], "--delete", "pod/p", "--delete", "node/a") == []


def test_each_job_has_the_emptied_cluster_to_itself(tmp_path):
    cluster = [node("a"), node("b"), running_on("p"), running_on("q", on="b")]
    assert document(tmp_path, cluster, "--delete", "node/b", *CHECK).keys() == {"evicted", "failOn"}


def test_the_plain_pods_of_one_workload_need_their_quota_together(tmp_path):
    meta = {
        "labels": {"kueue.x-k8s.io/queue-name": "x", "kueue.x-k8s.io/pod-group-name": "g"},
        "annotations": {"kueue.x-k8s.io/pod-group-total-count": "2"},
    }
    cluster = [*IN_KUEUE, *(obj("v1", "Pod", name, meta, spec=kueue.template(2)["spec"]) for name in "ab")]
    assert stranded(tmp_path, cluster, "--add", kueue.queue("x", 4)) == []
    assert stranded(tmp_path, cluster, "--add", kueue.queue("x", 3)) == [
        (f"pod/default/{name}", "queue") for name in "ab"
    ]


@pytest.mark.parametrize(("gpus", "expected"), [(3, []), (2, [("podgroup/default/g", "capacity")])])
def test_only_as_many_finished_pods_run_again_as_the_minimum_needs(tmp_path, gpus, expected):
    group = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 3}}})
    joins = {"schedulingGroup": {"podGroupName": "g"}}
    done = (dumped(pod(name, 1, nodeName="a", **joins), phase="Succeeded") for name in "bcde")
    cluster = [node("a"), dumped(group), running_on("a", 1, **joins), *done]
    assert stranded(tmp_path, cluster, "--add", [node("a", gpus)]) == expected


def test_a_new_job_that_can_never_start_is_named_and_fails_no_check(tmp_path):
    answer = document(tmp_path, [node("a")], "--add", [pod("fits"), pod("large", 9)], *CHECK)
    assert (answer["failOn"], answer["not_judged"]) == (
        {"stranded": []},
        ["the change adds pod/default/large, which cannot start even on the emptied cluster"],
    )


def test_the_pod_of_a_daemon_set_strands_no_job_by_waiting(tmp_path):
    agent = obj("apps/v1", "DaemonSet", "agent", spec={"template": template(0, 2, restartPolicy="Always")})
    cluster = [node("a"), node("b"), agent, plain(size=3)]
    small = obj("v1", "Node", "b", status={"allocatable": {"cpu": 1, "pods": 9}})
    assert stranded(tmp_path, cluster, "--add", [small]) == []


def test_a_file_of_workloads_is_named_for_the_checks_that_cannot_judge_it(tmp_path):
    cluster = [*IN_KUEUE, dump.admitted_job("j", 4)[1]]
    assert document(tmp_path, cluster, "--add", kueue.queue("x", 1), "--fail-on", "evicted,stranded")["not_judged"] == [
        "the input has only the Workloads of job/default/j"
        "; without their jobs and pods, only --fail-on stranded judges them"
    ]


@pytest.mark.parametrize(("quota", "expected"), [(2, []), (1, [("job/default/j", "queue")])])
def test_a_pod_set_that_has_finished_is_named_and_asks_for_no_quota(tmp_path, quota, expected):
    owner, workload, *pods = dump.admitted_job("j", 2)
    assignments = workload["status"]["admission"]["podSetAssignments"]
    assignments.append(assignments[0] | {"name": "setup"})
    workload["status"]["reclaimablePods"] = [{"name": "setup", "count": 2}]
    arguments = tmp_path, [*IN_KUEUE, owner, workload, *pods], "--add", kueue.queue("x", quota)
    assert stranded(*arguments) == expected
    assert document(*arguments, *CHECK)["not_judged"] == [
        "whether the finished pod sets of job/default/j, which the next run would have again, could start"
    ]


def test_an_input_without_nodes_is_pointed_out_only_if_it_has_a_job(tmp_path):
    def caveats(*jobs):
        return document(tmp_path, [*IN_KUEUE[1:], *jobs], "--add", kueue.queue("x", 4), *CHECK)["not_judged"]

    assert caveats(dump.admitted_job("j", 4)[1]) == [
        "the input has no nodes, so the check finds only jobs that a queue or a quota would never admit"
    ]
    assert caveats() == ["the input holds no job that runs or waits, so the change was tried on none"]
