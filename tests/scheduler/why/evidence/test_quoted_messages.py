"""Which events and conditions of a dump ``why`` quotes."""

from gangsched_framework.objects import QUEUE_NAME
from tests.scheduler.why.manifests import (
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
    LATE,
    MOUNT,
    OF_TRAIN,
    app,
    event_of,
    failed_create,
    quota_refusal,
    refused,
    running,
    running_in_queue,
    running_on,
    started,
    starting,
    waiting,
)


def pod_event(subject, reason, message, **more):
    about = {"kind": "Pod", "namespace": "default", "name": subject}
    return obj("v1", "Event", f"{subject}.{reason}", involvedObject=about, reason=reason, message=message, **more)


def test_the_autoscalers_event_is_quoted_beside_the_schedulers():
    said = event_of("Pod", "p", "NotTriggerScaleUp", "max node group size reached")
    assert loaded(node("n"), started(), waiting(), said).why("p").reported == (
        "pod/p: Unschedulable: refused",
        "pod/p: NotTriggerScaleUp: max node group size reached",
    )


def test_one_refusal_is_quoted_once():
    message = 'pods "web-{}" is forbidden: exceeded quota'
    failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": message.format("a")}
    spec = {
        "replicas": 1,
        "selector": {"matchLabels": {"app": "x"}},
        "template": template(meta={"labels": {"app": "x"}}),
    }
    web = dumped(obj("apps/v1", "ReplicaSet", "web", spec=spec), replicas=0, conditions=[failure])
    event = {**quota_refusal("ReplicaSet", "web"), "message": f"Error creating: {message.format('b')}"}
    assert len(loaded(node("a"), running_on("dns", 0), quota(1), web, event).why("web").reported) == 1


def test_the_reason_of_the_api_server_is_the_headline():
    message = 'Error creating: pods "train-" is forbidden: serviceaccount "ci" not found'
    train, event = (
        dumped(job("train", 1, scheduling=None), ready=0),
        quota_refusal("Job", "train") | {"message": message},
    )
    (answer,) = loaded(node("a"), running_on("dns", 0), train, event).why()
    assert answer.summary.endswith('is not modelled: serviceaccount "ci" not found')
    assert "Likely reasons" not in answer.text()


def test_a_queue_is_not_missing_because_its_name_is_in_a_message():
    small = pod("train", 1, meta={"annotations": {QUEUE_NAME: "2"}, "creationTimestamp": "2026-01-01T00:00:01Z"})
    answer = loaded(node("n", 9), running_in_queue(), pod("job-2"), small, policy="strict-fifo").why("train")
    assert (answer.cause, "job-2" in answer.summary, "exist" in answer.summary) == ("queue", True, False)


def test_a_bound_pod_with_a_warning_is_stuck_and_the_warning_comes_first():
    engine = loaded(node("a"), starting(LATE), pod_event("p", "FailedMount", "no such secret", type="Warning"))
    (answer,) = engine.why()
    assert (answer.state, answer.bound, answer.cause) == ("waiting", 1, "not-started")
    assert answer.reported[0] == "pod/p: FailedMount: no such secret"


def test_the_victims_that_the_cluster_reports_are_named():
    urgent = dumped(pod("urgent", nodeName="a"), phase="Running")
    engine = loaded(node("a"), urgent, pod_event("low", "Preempted", "Preempted by pod urgent on node a"))
    assert engine.why("urgent").details == ("The cluster has evicted 1 pod for it: default/low.",)


def test_a_quoted_message_does_not_repeat_itself():
    waiting = refused("j", message="pod group is unschedulable, pod group is unschedulable, 0/1 placements")
    assert loaded(node("n"), running(), waiting).why("j").reported == (
        "pod/j: Unschedulable: pod group is unschedulable, 0/1 placements",
    )


def test_a_deployment_quotes_the_event_of_its_replica_set():
    child = dumped(app("ReplicaSet", "d-1", owned_by("apps/v1", "Deployment", "d")), replicas=0)
    manifests = dumped(app("Deployment", "d"), observedGeneration=1), child, failed_create("ReplicaSet", "d-1")
    assert loaded(node("n"), running(gpus=0), *manifests).why("deploy/d").reported == (
        "deployment/d: FailedCreate: denied",
    )


def test_only_a_refusal_is_quoted_of_a_waiting_pods_conditions():
    conditions = [
        {"type": "PodScheduled", "status": "False", "message": "no room"},
        {"type": "Ready", "status": "False", "message": "not ready"},
        {"type": "example.com/PreScheduled", "status": "True", "message": "passed"},
    ]
    (answer,) = loaded(node("n"), running(), dumped(pod("p"), conditions=conditions)).why()
    assert answer.reported == ("pod/p: PodScheduled: no room",)


def test_three_reports_are_quoted_and_a_pod_that_did_fit_comes_last():
    fitting = refused("a", OF_TRAIN, "it fits")
    fitting["status"]["conditions"][0]["reason"] = "Schedulable"
    pods = [refused(name, OF_TRAIN, f"no room for {name * 2}") for name in "bcde"]
    (answer,) = loaded(node("n"), running(), fitting, pod_event("a", "FailedScheduling", "it fits"), *pods).why()
    assert answer.reported[0] == "pod/b: Unschedulable: no room for bb"
    assert len(answer.reported) == 3


def test_the_message_of_a_pod_that_did_fit_is_no_refusal():
    fitting = refused("p", message="it can possibly be assigned to n")
    fitting["status"]["conditions"][0]["reason"] = "Schedulable"
    assert loaded(node("n"), running(), fitting).why()[0].reported == ()


def test_a_message_that_is_part_of_another_is_not_quoted():
    said = event_of("Job", "train", "FailedCreate", "no room")
    (answer,) = loaded(node("n"), running(), refused("p", OF_TRAIN, "there is no room for it"), said).why()
    assert answer.reported == ("pod/p: Unschedulable: there is no room for it",)


def test_the_warning_of_a_claim_is_quoted_for_its_pod():
    said = event_of("PersistentVolumeClaim", "c", "ProvisioningFailed", "no disk") | {"type": "Warning"}
    claim = obj("v1", "PersistentVolumeClaim", "c", spec={})
    (answer,) = loaded(node("n"), claim, said, refused("p", **MOUNT)).why()
    assert answer.reported == ("pod/p: Unschedulable: no room", "persistentvolumeclaim/c: ProvisioningFailed: no disk")


def test_a_warning_without_a_reason_is_a_fault_too():
    (answer,) = loaded(node("a"), starting(LATE), pod_event("p", "", "it broke", type="Warning")).why()
    assert answer.summary == "the kubelet has not started 1 pod on a, and the cluster reports Warning."


def test_the_event_is_quoted_if_the_condition_says_nothing():
    said = pod_event("p", "FailedScheduling", "no room")
    (answer,) = loaded(node("n"), running(), refused("p", message=""), said).why()
    assert answer.reported == ("pod/p: FailedScheduling: no room",)


def test_a_pod_that_has_its_node_is_not_quoted_with_its_earlier_refusal():
    events = pod_event("p", "FailedScheduling", "no room"), pod_event("p", "BackOff", "again", type="Warning")
    (answer,) = loaded(node("a"), starting(LATE), *events, pod_event("p", "Failed", "no image", type="Warning")).why()
    assert answer.reported == (
        "pod/p: Failed: no image",
        "pod/p: BackOff: again",
        "pod/p: ContainerCreating: container main waits",
    )
