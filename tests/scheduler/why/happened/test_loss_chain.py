"""Which of a job's losses count, which one explains its state, and which rule has acted on it."""

import pytest

from tests import kueue_manifests as kueue
from tests.scheduler.why.loss_records import (
    LOST,
    PLACED,
    PREEMPTED,
    STOPPED,
    at,
    cluster,
    condition,
    cordoned,
    ended,
    event,
    failed,
    happened,
    member,
    of_job,
    of_node,
    snapshot,
    train,
    undated,
)
from tests.scheduler.why.manifests import (
    dumped,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    priority_class,
    template,
    vcjob,
    with_meta,
)
from tests.scheduler.why.situations import app

RUNNING = dumped(train(backoffLimit=6), active=1)
BY_KUEUE = "Preempted to accommodate a workload (UID: 7, JobUID: 8) due to reclamation"
OF_KUEUE = "Kueue preempted it for a Workload that the input lacks (UID 7), due to reclamation."
SUSPENDS = "Kueue stops all its pods. That uses none of the job's retries."


def preempted(clock, name=LOST):
    return event("Preempted", PREEMPTED["message"], clock, name)


def created(manifest, clock):
    return with_meta(manifest, creationTimestamp=at(clock))


def causes(found):
    return [] if found is None else [loss.cause for loss in found.losses]


def workload(*conditions, owner=("batch/v1", "Job", "train")):
    manifest = obj("kueue.x-k8s.io/v1beta2", "Workload", "w", owned_by(*owner), spec={"queueName": "q"})
    return dumped(manifest, conditions=conditions)


@pytest.mark.parametrize(
    ("clock", "is_listed", "is_cause"),
    [
        ("09:59:59", False, False),
        ("10:00:00", True, False),
        ("10:39:59", True, False),
        ("10:40:00", True, True),
        ("10:50:10", True, True),  # an event may be dated a little after its effect
        ("10:50:11", False, False),
    ],
)
def test_a_loss_counts_from_the_creation_and_explains_a_failure_within_ten_minutes(clock, is_listed, is_cause):
    found = happened(created(failed(clock="10:50:00"), "10:00:00"), preempted(clock))
    assert (causes(found), found.cause) == (["preemption"] * is_listed, "preemption" if is_cause else None)


@pytest.mark.parametrize(("clock", "cause"), [("10:48:00", "preemption"), ("10:47:59", "exit")])
def test_an_exit_within_two_minutes_of_another_loss_is_its_effect(clock, cause):
    found = happened(failed(), preempted(clock, "train-zzzzz"), member(phase="Failed", containerStatuses=ended(code=1)))
    assert (causes(found), found.cause) == (["preemption", "exit"], cause)


def test_the_latest_of_several_exits_is_the_cause():
    first = ended(code=1)
    first[0]["state"]["terminated"]["finishedAt"] = at("10:49:00")
    pods = [
        member(name, phase="Failed", containerStatuses=each)
        for name, each in ((LOST, ended(code=2)), ("train-zzzzz", first))
    ]
    assert happened(failed(), *pods).after == "an exit with code 2"


def test_a_recorded_loss_outranks_one_that_is_only_inferred():
    found = happened(failed(), PLACED, cordoned("10:49:00"), preempted("10:50:00", "train-zzzzz"))
    assert (causes(found), found.cause) == (["drain", "preemption"], "preemption")


@pytest.mark.parametrize(
    ("records", "replaced", "is_loss"),
    [
        ([PLACED], ["10:39:59"], False),
        ([PLACED], ["10:40:00"], True),
        ([PLACED], ["10:50:00"], True),
        ([PLACED], ["10:50:01"], False),
        ([PLACED], ["10:37:59", "10:41:00"], False),  # it may have been replaced before the cordon
        ([PLACED], ["10:38:00", "10:41:00"], True),
        ([PLACED], ["10:00:00", "10:41:00"], True),
        ([PLACED, STOPPED], ["10:20:00", "10:50:05"], True),
        ([STOPPED], ["10:49:50"], True),
        ([STOPPED], ["10:49:49"], False),
        ([event("Scheduled", PLACED["message"], "10:40:00")], ["10:40:00"], False),
    ],
)
def test_a_drain_is_inferred_only_if_the_job_has_created_a_pod_right_after_it(records, replaced, is_loss):
    pods = [member(f"train-{letter * 5}", clock=clock) for letter, clock in zip("bc", replaced, strict=False)]
    assert causes(happened(RUNNING, cordoned("10:40:00"), *records, *pods)) == ["drain"] * is_loss


@pytest.mark.parametrize(("clock", "is_loss"), [("10:39:50", True), ("10:39:49", False)])
def test_the_event_of_a_deleted_node_may_follow_the_new_pod(clock, is_loss):
    found = happened(RUNNING, PLACED, of_node("RemovingNode", "10:40:00"), member("train-bbbbb", clock=clock))
    assert causes(found) == ["lost-node"] * is_loss


@pytest.mark.parametrize("count", [0, 1])
def test_a_loss_of_unknown_time_is_inferred_only_if_the_status_counts_one(count):
    found = happened(dumped(train(backoffLimit=6), active=1, failed=count), PLACED, member("train-bbbbb"))
    assert found is None if not count else causes(found) == ["lost-node"]


@pytest.mark.parametrize(
    ("records", "expected"),
    [
        ([failed("DeadlineExceeded")], ["deadline"]),
        ([failed("DeadlineExceeded"), preempted("10:20:00", "train-zzzzz")], ["preemption", "deadline"]),
        ([failed(), of_job("Stopped", BY_KUEUE)], ["kueue"]),
    ],
)
def test_no_drain_is_inferred_if_a_deadline_or_kueue_explains_the_missing_pod(records, expected):
    assert causes(happened(*records, PLACED, cordoned())) == expected


@pytest.mark.parametrize(
    ("deleted", "is_loss"),
    [
        ([PLACED, of_job("SuccessfulDelete", f"Deleted pod: {LOST}", "10:00:00")], False),
        ([PLACED, of_job("SuccessfulDelete", f"Deleted pod: {LOST}", "09:59:59")], True),
        ([PLACED, undated(of_job("SuccessfulDelete", f"Deleted pod: {LOST}"))], True),
        ([STOPPED, of_job("SuccessfulDelete", f"Deleted pod: {LOST}")], False),
    ],
)
def test_a_controller_that_deleted_an_earlier_pod_of_that_name_does_not_rule_out_a_drain(deleted, is_loss):
    assert causes(happened(failed(), cordoned(), *deleted)) == ["drain"] * is_loss


COUNTED = "Its status shows failed: 1, but the input does not say why."
NO_EVENT = "kubectl delete and the Eviction API leave no event."


def pulled(clock):
    return event("Pulled", "Pulled image", clock, "other")


@pytest.mark.parametrize(
    ("records", "text"),
    [
        ([failed(), pulled("11:50:01")], f"{COUNTED} {NO_EVENT}"),
        (
            [failed(), pulled("11:50:02")],
            f"{COUNTED} The events of that time have probably expired: a cluster keeps them for 1 hour by default.",
        ),
        ([failed(), snapshot()], f"{COUNTED} {NO_EVENT}"),
        ([failed(), snapshot("Event")], f"{COUNTED} The events could not be listed."),
        ([failed("Other", each=template(restartPolicy="OnFailure")), snapshot()], f"{COUNTED} {NO_EVENT}"),
        (
            [dumped(train(each=template(restartPolicy="OnFailure")), active=1, failed=1), member(), snapshot()],
            f"{COUNTED} Events expire after 1 hour by default. {NO_EVENT}",
        ),
        (
            [dumped(train(), failed=0, conditions=[condition("Failed", "Other")])],
            "The input names no cause. It holds no events; add them to the dump.",
        ),
    ],
)
def test_the_answer_says_why_the_input_shows_no_cause(records, text):
    assert happened(*records).unknown == text


@pytest.mark.parametrize(
    ("reason", "message", "cause", "reaction"),
    [
        ("Other", "", None, "Other."),
        ("Other", "It gave up", None, "It gave up."),
        ("", "It gave up", None, "It gave up."),
        (
            "JobFailed",
            "It was active longer than specified deadline",
            "deadline",
            "It was active longer than specified deadline.",
        ),
    ],
)
def test_without_a_rule_the_status_is_quoted(reason, message, cause, reaction):
    found = happened(dumped(train(), conditions=[condition("Failed", reason, message)]))
    assert (found.cause, found.rule, found.reaction) == (cause, reason, reaction)


def test_a_rule_that_leads_to_another_end_than_the_cluster_shows_is_not_named():
    found = happened(failed("Other", backoffLimit=6), PREEMPTED)
    assert (found.cause, found.rule, len(found.prevention)) == ("preemption", "Other", 1)


@pytest.mark.parametrize(
    ("lost", "advice"),
    [
        (0, ["A backoffLimit of 1 would have allowed another try."]),
        (9, ["A backoffLimit of 10 would have allowed another try."]),
        (10, []),
    ],
)
def test_a_limit_is_raised_by_ten_at_most(lost, advice):
    manifest = failed()
    manifest["status"]["failed"] = lost
    assert list(happened(manifest, PREEMPTED).prevention[2:]) == advice


@pytest.mark.parametrize(("phase", "spec"), [("Failed", {}), ("Aborted", {"maxRetry": 1})])
def test_only_a_failure_is_put_down_to_a_max_retry_that_the_job_has(phase, spec):
    found = happened(dumped(vcjob("train", **spec), state={"phase": phase}, retryCount=1))
    assert (found.outcome, found.rule, found.reaction) == (phase.lower(), "", "")


def test_a_failed_job_is_judged_with_the_losses_that_its_status_counts():
    manifest = failed(backoffLimit=2)
    manifest["status"]["failed"] = 3
    assert happened(manifest, PREEMPTED).reaction == "The Job has lost more pods than its backoffLimit of 2."


def test_the_lowest_limit_among_the_jobs_of_a_job_set_is_raised():
    jobs = [
        {"name": name, "template": {"spec": train(backoffLimit=limit)["spec"]}} for name, limit in (("a", 5), ("w", 0))
    ]
    manifest = obj("jobset.x-k8s.io/v1alpha2", "JobSet", "s", spec={"replicatedJobs": jobs})
    found = happened(
        dumped(manifest, conditions=[condition("Failed", "FailedJobs")]),
        preempted("10:50:00", "s-w-0-0-x7k2p"),
        name="s",
    )
    assert found.prevention[1:] == ("A backoffLimit of 1 would have allowed another try.",)


@pytest.mark.parametrize(
    ("most", "status", "rule"), [(1, {"retryCount": 1}, "maxRetry"), (0, {"retryCount": 1}, ""), (1, {}, "")]
)
def test_a_max_retry_is_spent_only_if_it_is_set_and_the_status_reaches_it(most, status, rule):
    assert happened(dumped(vcjob("train", maxRetry=most), state={"phase": "Failed"}, **status)).rule == rule


def test_a_job_that_was_aborted_without_a_loss_has_lost_nothing():
    assert happened(dumped(vcjob("train"), state={"phase": "Aborted"})) is None


@pytest.mark.parametrize(("record", "cause"), [(PREEMPTED, "preemption"), (PLACED, "lost-node")])
def test_a_failure_without_a_time_or_a_count_is_explained_by_any_loss(record, cause):
    assert happened(dumped(train(), conditions=[{"type": "Failed", "status": "True"}]), record).cause == cause


def test_the_answer_for_a_pod_names_no_rule_of_its_job():
    found = happened(failed(), PREEMPTED, name=f"pod/{LOST}")
    assert (found.cause, found.rule) == ("preemption", "")


def test_a_deadline_names_only_a_pod_that_the_job_itself_has_deleted():
    def refused(name):
        return event("FailedScheduling", "0/1 nodes are available.", "10:00:00", name)

    of_other = event("SuccessfulDelete", "Deleted pod: other-bbbbb", name="other", kind="Job")
    records = [
        refused("other-bbbbb"),
        of_other,
        refused("train-bbbbb"),
        of_job("SuccessfulCreate", "Created pod: train-bbbbb"),
    ]
    found = happened(
        failed("DeadlineExceeded"), *records, refused(LOST), of_job("SuccessfulDelete", f"Deleted pod: {LOST}")
    )
    assert found.after == f"its deadline, while pod/{LOST} still waited for a node"
    assert [loss.text for loss in found.losses] == [
        "Its controller stopped it at its activeDeadlineSeconds."
        f" Waiting counts too, and pod/{LOST} never got a node: 0/1 nodes are available."
    ]


# --- services ---------------------------------------------------------------------------------------------------------


def test_a_service_gets_advice_only_for_its_own_fault():
    def replica(name, **status):
        return dumped(pod(name, 0, meta=owned_by("apps/v1", "ReplicaSet", "train"), nodeName="n"), **status)

    service = dumped(app("ReplicaSet", "train", gpus=0), replicas=1), replica("train-bbbbb", phase="Running")
    assert happened(*service, PREEMPTED).lines() == [
        f"{at('10:50:00')}: The scheduler preempted pod/{LOST} on n for job/default/urgent."
    ]
    [advice] = happened(*service, replica(LOST, phase="Failed", containerStatuses=ended("OOMKilled"))).prevention
    assert advice.startswith("Raise that container's memory request")


def test_a_service_that_restarts_a_whole_group_gets_advice():
    spec = {"replicas": 1, "leaderWorkerTemplate": {"size": 2, "workerTemplate": template(0, restartPolicy="Always")}}
    service = dumped(obj("leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet", "train", spec=spec), replicas=1)
    found = happened(service, preempted("10:50:00", "train-0-1"))
    assert (found.rule, found.prevention) == (
        "restartPolicy: RecreateGroupOnPodRestart",
        ("With a priority of 9 or more, job/default/urgent could not preempt it.",),
    )


# --- Kueue ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("records", "losses"),
    [
        (
            [
                of_job("Stopped", BY_KUEUE),
                of_job("Stopped", BY_KUEUE.replace("7", "6"), "10:10:00"),
                of_job("Stopped", "Not admitted", "10:51:00"),
            ],
            [(OF_KUEUE, at("10:50:00"))],
        ),
        ([of_job("Stopped", BY_KUEUE), event("Stopped", BY_KUEUE)], [(OF_KUEUE, at("10:50:00"))]),
        (
            [
                of_job("Stopped", BY_KUEUE),
                workload(condition("Evicted", "QuotaReserved", f"Previously: {BY_KUEUE}", "10:54:00", "False")),
            ],
            [(OF_KUEUE, at("10:50:00"))],
        ),
        (
            [workload(condition("Evicted", "PodsReadyTimeout"))],
            [("Kueue evicted it: PodsReadyTimeout.", at("10:50:01"))],
        ),
        ([workload(condition("Evicted", "Other", "Never", status="False"))], []),
        ([workload(condition("Preempted", "QuotaReserved", "Previously: once", status="False"))], []),
        ([of_job("Stopped", "Not admitted"), workload(condition("Admitted", "Admitted"))], []),
    ],
)
def test_only_the_latest_eviction_by_kueue_is_told_and_only_once(records, losses):
    found = happened(RUNNING, member("train-bbbbb"), *records)
    told = found and ([(loss.text, loss.time) for loss in found.losses], found.reaction)
    assert told == ((losses, SUSPENDS) if losses else None)


@pytest.mark.parametrize(
    ("eviction", "order"),
    [
        (of_job("Stopped", BY_KUEUE, "10:40:00"), ["kueue", "preemption"]),
        (of_job("Stopped", BY_KUEUE, "10:55:00"), ["preemption", "kueue"]),
        (undated(of_job("Stopped", BY_KUEUE)), ["kueue", "preemption"]),
    ],
)
def test_the_later_of_an_eviction_by_kueue_and_a_lost_pod_is_the_cause(eviction, order):
    found = happened(RUNNING, member("train-bbbbb"), PREEMPTED, eviction)
    assert (causes(found), found.cause) == (order, order[-1])


@pytest.mark.parametrize(
    ("owner", "reaction"),
    [
        ([RUNNING], "The pod counts against a backoffLimit of 6."),
        ([], "Kueue deletes the pod, since it cannot suspend one."),
    ],
)
def test_a_single_pod_that_kueue_stops_does_not_suspend_its_job(owner, reaction):
    assert happened(*owner, member("train-bbbbb"), event("Stopped", BY_KUEUE)).reaction == reaction


def test_kueue_deletes_a_plain_pod_whose_workload_it_has_evicted():
    evicted = workload(condition("Evicted", "Preempted", BY_KUEUE), owner=("v1", "Pod", "solo"))
    found = happened(dumped(pod("solo", 0, nodeName="n"), phase="Running"), evicted, name="pod/solo")
    assert found.reaction == "Kueue deletes the pod, since it cannot suspend one."


def test_an_undated_eviction_by_kueue_does_not_explain_a_failure():
    found = happened(failed(), workload(condition("Evicted", "", f"Previously: {BY_KUEUE}", status="False")))
    assert (causes(found), found.cause) == (["kueue"], None)


# --- actions ----------------------------------------------------------------------------------------------------------


def action(message, clock="10:50:00", reason="ExecuteAction", **more):
    said = of_job(reason, message, clock, **more)
    said["involvedObject"]["apiVersion"] = "batch.volcano.sh/v1alpha1"
    return said


def says(message, reason="ExecuteAction"):
    return f"Its controller says ({reason}): {message}."


@pytest.mark.parametrize(
    ("events", "actions"),
    [
        ([action("C", "10:30:00"), action("A", "10:10:00"), action("B", "10:20:00")], [says("B"), says("C")]),
        ([action("A", "09:59:59", uid=""), action("B", "10:00:00", uid="")], [says("B")]),
        ([undated(action("A"))], [says("A")]),
        ([action("Run RestartJob", reason="CommandIssued")], [says("Run RestartJob", "CommandIssued")]),
        (
            [action("Run RestartJob")],
            [
                f"{says('Run RestartJob')} Its policies ask for that"
                " after PodEvicted or PodFailed or exit code 3 in task worker."
            ],
        ),
    ],
)
def test_the_last_two_actions_on_this_job_are_quoted(events, actions):
    policies = [
        {"events": ["PodEvicted", "PodFailed"], "action": "RestartJob"},
        {"event": "TaskCompleted", "action": "CompleteJob"},
    ]
    manifest = created(dumped(vcjob("train", policies=policies), state={"phase": "Aborted"}), "10:00:00")
    manifest["spec"]["tasks"][0]["policies"] = [{"exitCode": 3, "action": "RestartJob"}]
    assert list(happened(manifest, *events).actions) == actions


@pytest.mark.parametrize(("now", "is_listed"), [("10:50:01", True), ("10:50:02", False)])
def test_a_failure_is_recent_for_24_hours(now, is_listed):
    assert len(cluster(failed(), snapshot(time=f"2026-03-03T{now}Z")).recent_failures()) == is_listed


# --- the engine's own removals ----------------------------------------------------------------------------------------


def test_a_simulated_job_fails_at_the_time_of_its_last_loss():
    engine = loaded(node("n"), priority_class("high", 9), train(backoffLimit=1))
    times = []
    for name in ("first", "second"):
        engine.run()
        engine.run_until(engine.now + 100 * 10**9)
        engine.apply(urgent := pod(name, priorityClassName="high"))
        engine.run()
        times.append(engine.why("train").happened.time)
        engine.delete(urgent)
    found = engine.why("train").happened
    assert [loss.by for loss in found.losses][-1] == "pod/default/second"
    assert times == [None, found.losses[-1].time]
    assert (found.after, found.reaction) == (
        "a preemption by pod/default/second",
        "The Job has lost more pods than its backoffLimit of 1.",
    )


def test_a_simulated_preemption_by_kueue_suspends_the_job():
    queues = kueue.queue("x", 2, preemption={"withinClusterQueue": "LowerPriority"})
    engine = kueue.cluster(queues, kueue.priority_class(9), kueue.job("low", "x", 2))
    kueue.after(engine)
    kueue.after(engine, kueue.job("high", "x", 2, priority=9))
    assert engine.why("job/low").happened.lines() == [
        "In the simulation: Kueue evicted pod/low-00001 on n, for job/default/high. (1 more like it)",
        f"Then: {SUSPENDS}",
        "To prevent it: A priority of at least 9 would have protected it from job/default/high."
        " Setting withinClusterQueue: Never in ClusterQueue x would also have protected it.",
    ]
    assert [loss.pod for loss in engine.why("pod/low-00000").happened.losses] == ["default/low-00000"]
