"""What ``why`` quotes from a dump, and the commands of its remedies."""

import shlex

import pytest

from gangsched.why.model import Change, Remedy
from gangsched.why.wording import at_least
from tests.scheduler.why.manifests import dumped, job, loaded, node, obj, owned_by, pod, priority_class, template, vcjob

EARLY, LATE = "2026-03-02T09:00:00Z", "2026-03-02T10:00:00Z"
ZONE = "topology.kubernetes.io/zone"
DNS = dumped(pod("dns", 0, nodeName="a"), phase="Running", startTime=LATE)


def event(subject, reason, message, **more):
    about = {"kind": "Pod", "namespace": "default", "name": subject}
    return obj("v1", "Event", f"{subject}.{reason}", involvedObject=about, reason=reason, message=message, **more)


def starting(since):
    scheduled = {"type": "PodScheduled", "status": "True", "lastTransitionTime": since}
    waiting = {"name": "main", "state": {"waiting": {"reason": "ContainerCreating"}}}
    return dumped(pod("p", nodeName="a"), phase="Pending", conditions=[scheduled], containerStatuses=[waiting])


def test_a_bound_pod_with_a_warning_is_stuck_and_the_warning_comes_first():
    engine = loaded(node("a"), starting(LATE), event("p", "FailedMount", "no such secret", type="Warning"))
    (answer,) = engine.why()
    assert (answer.state, answer.bound, answer.cause) == ("waiting", 1, "not-started")
    assert answer.reported[0] == "pod/p: FailedMount: no such secret"


@pytest.mark.parametrize(("since", "causes"), [(EARLY, ["not-started"]), (LATE, [])])
def test_a_start_without_a_fault_is_stuck_only_after_a_while(since, causes):
    assert [answer.cause for answer in loaded(node("a"), DNS, starting(since)).why()] == causes


def test_a_job_that_no_controller_has_handled_is_listed():
    old = dumped(vcjob("etl"))
    old["metadata"]["creationTimestamp"] = EARLY
    assert [(a.job, a.cause) for a in loaded(node("a"), DNS, old).why()] == [("job/default/etl", "not-started")]


def test_the_victims_that_the_cluster_reports_are_named():
    urgent = dumped(pod("urgent", nodeName="a"), phase="Running")
    engine = loaded(node("a"), urgent, event("low", "Preempted", "Preempted by pod urgent on node a"))
    assert engine.why("urgent").details == ("The cluster has evicted 1 pod for it: default/low.",)


def test_no_advice_to_leave_a_scheduler_whose_marks_the_pod_has():
    marked = pod("p", meta={"labels": {"kai.scheduler/queue": "q"}}, schedulerName="kai-scheduler")
    assert loaded(node("a"), marked).why("p").remedies == ()


def test_a_control_plane_node_is_not_the_headline():
    control = node("c", taints=[{"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"}])
    answer = loaded(node("a"), control, pod("old", nodeName="a"), pod("p")).why("p")
    assert answer.cause == "capacity"
    assert answer.summary == "needs 1 pod of 8 GPUs; 0 fit. It may use 1 node, with 0 of 8 GPUs free."


def test_a_remedy_says_which_job_fails_by_it():
    engine = loaded(node("a"), priority_class("high", 9), job("old", 1, scheduling=None, backoffLimit=0))
    engine.run()
    engine.apply(pod("p"))
    remedy = next(each for each in engine.why("p").remedies if each.kind == "raise-priority")
    assert remedy.fails == ("Job/default/old",)
    assert "Job/default/old then fails" in remedy.text


def test_the_owners_remedy_comes_first_and_submits_a_job_again():
    engine = loaded(node("a"), job("train", 1, template(nodeSelector={"pool": "x"}), scheduling=None), node("b"))
    remedy = engine.why("job/train").remedies[0]
    assert (remedy.kind, remedy.who) == ("remove-selector", "owner")
    assert [command[:2] for command in remedy.commands] == [("kubectl", "patch"), ("kubectl", "replace")]
    assert len(remedy.shell_lines()) == 1


def test_a_stateful_set_needs_its_pending_pod_deleted():
    labels = {"app": "db"}
    each = template(meta={"labels": labels}, nodeSelector={"pool": "x"}, restartPolicy="Always")
    spec = {"replicas": 1, "serviceName": "db", "selector": {"matchLabels": labels}, "template": each}
    first = pod("db-0", meta={"labels": labels, **owned_by("apps/v1", "StatefulSet", "db")}, nodeSelector={"pool": "x"})
    engine = loaded(node("a"), dumped(obj("apps/v1", "StatefulSet", "db", spec=spec), replicas=1), dumped(first))
    assert engine.why("sts/db").remedies[0].commands[-1] == (
        *("kubectl", "delete", "pod/db-0", "--namespace=default"),
        *("--ignore-not-found", "--wait=false"),
    )


def test_pods_that_refuse_to_share_a_zone_get_a_new_zone_each():
    term = {"labelSelector": {"matchLabels": {"app": "x"}}, "topologyKey": ZONE}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    each = template(1, meta={"labels": {"app": "x"}}, affinity=apart)
    answer = loaded(node("a", labels={ZONE: "a"}), job("train", 3, each)).why("job/train")
    assert "; 1 fits." in answer.summary
    remedy = next(each for each in answer.remedies if each.kind == "add-nodes")
    assert [new.labels[ZONE] for new in remedy.change.add] == ["new-1", "new-2"]


def test_the_text_names_the_job_and_not_its_generated_group():
    engine = loaded(node("a"), vcjob("train"))
    (answer,) = engine.why()
    assert answer.job.startswith("podgroup/")
    assert answer.text().startswith("vcjob/default/train is waiting")
    assert "number 1 of 1" not in engine.why("train").text()


def test_a_command_is_quoted_for_the_shell():
    command = ("kubectl", "patch", "pod/p", "-p", '{"key":"it\'s $HOME; ok"}')
    (line,) = Remedy("kind", "text", Change(), commands=(command,)).shell_lines()
    assert tuple(shlex.split(line)) == command


def test_sizes_are_rounded_up():
    assert at_least("memory", 18632 * 2**20) == "18.196Gi memory"
    assert at_least("memory", 16 * 2**30) == "16Gi memory"
