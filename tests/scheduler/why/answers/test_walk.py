"""``why`` walks a job's objects, and names the first step that has not happened, since when, and whose turn it is."""

import pytest

from tests.scheduler.why.loss_records import at, cluster, condition, ended, event, failed, member
from tests.scheduler.why.manifests import dumped, loaded, node, obj, owned_by, pod, with_meta
from tests.scheduler.why.readings import pod_group
from tests.scheduler.why.whole_jobs import WholeJob, event_on, running_pod

pytestmark = pytest.mark.filterwarnings("ignore::gangsched_framework.errors.GangschedWarning")


def steps(job):
    return [(each.subject, each.state, each.turn) for each in job.engine().why(job.name).steps]


def test_a_suspended_child_is_the_cause_in_text_and_in_json():
    job = WholeJob("RayJob")
    job.add_job("submit", conditions=[condition("Suspended", "", clock="11:36:00")])["spec"]["suspend"] = True
    answer = job.engine().why(job.name)
    assert answer.text(300).splitlines()[:2] == [
        "rayjob/default/j is partly running (2/2 pods bound): stalled",
        "  job/submit is suspended (suspend: true), although its owner rayjob/j is not."
        " It has been waiting for whoever suspended it since 2026-03-02T11:36:00Z (24m).",
    ]
    (step,) = answer.document()["steps"]
    assert [step[key] for key in ("subject", "state", "since")] == ["job/submit", "blocked", at("11:36:00")]
    assert answer.steps[0].seconds == 1440
    assert "seconds" not in step  # so that two dumps of an unchanged cluster give equal JSON


def test_the_statuses_of_a_dump_do_not_outlast_a_remedy():
    job = WholeJob("Job")
    job.top["spec"]["suspend"], job.pods, job.queued = True, [], dumped(pod("other", 0, nodeName="n"), phase="Running")
    job.top["status"]["conditions"] = [condition("Suspended", "")]
    engine = job.engine()
    answer = engine.why(job.name)
    assert [(each.text, each.state) for each in answer.steps] == [("is suspended", "waiting")]
    answer.remedies[0].apply(engine)
    engine.run()
    assert (engine.why(job.name).state, engine.why(job.name).steps) == ("running", ())


@pytest.mark.parametrize(
    ("clock", "state", "is_listed"),
    [("11:55:01", "under way", False), ("11:55:00", "blocked", True), ("11:00:00", "stuck", True)],
)
def test_a_step_is_under_way_then_blocked_then_stuck(clock, state, is_listed):
    job = WholeJob("RayJob")
    job.top["status"] = {"jobDeploymentStatus": "Initializing", "startTime": at(clock)}
    engine = job.engine()
    text = engine.why(job.name).text(300)
    assert steps(job) == [("rayjob/j", state, "the controller of rayjob/j")]
    assert ("has the status Initializing" in text, "Nothing waits" in text) == (True, False)
    assert ("stuck" in text, bool(engine.why())) == (state == "stuck", is_listed)


def test_the_earliest_step_comes_first_and_a_status_that_follows_from_it_is_left_out():
    job = WholeJob("JobSet")
    job.top["status"]["conditions"] = [condition("Ready", "", status="False")]
    job.pods[0]["status"]["conditions"][1] = condition("Ready", "", status="False")
    job.queued["status"]["conditions"].append(condition("Evicted", "Preempted"))
    assert [subject for subject, *_ in steps(job)] == ["workload/w", "pod/j-worker-0"]


RESERVED, PENDING = condition("QuotaReserved", ""), condition("QuotaReserved", "Pending", status="False")


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({"conditions": [PENDING]}, ("workload/w", "waiting", "Kueue")),
        ({"conditions": [PENDING], "requeueState": {"requeueAt": at("09:00:00")}}, ("workload/w", "stuck", "Kueue")),
        ({"conditions": [PENDING], "requeueState": {"requeueAt": at("13:00:00")}}, ("workload/w", "waiting", "Kueue")),
        ({"conditions": [RESERVED, condition("Admitted", "")]}, ("job/j", "stuck", "Kueue")),
        (
            {"conditions": [RESERVED, condition("Evicted", "")]},
            ("workload/w", "stuck", "Kueue and the job's controller"),
        ),
        (
            {"conditions": [RESERVED], "admissionChecks": [{"name": "nodes", "state": "Pending"}]},
            ("workload/w", "stuck", "the controller of the admission check nodes"),
        ),
    ],
)
def test_a_wait_for_quota_is_never_stuck_but_kueues_other_steps_are(status, expected):
    job = WholeJob("Job")
    job.top["spec"]["suspend"], job.pods, job.queued["status"] = True, [], status
    assert steps(job) == [expected]


@pytest.mark.parametrize(
    ("conditions", "words"),
    [([condition("Finished", "")], "is Finished, so Kueue counts no quota"), ([PENDING], "is not admitted")],
)
def test_pods_that_run_are_compared_with_their_workload(conditions, words):
    job = WholeJob("Job")
    job.queued["status"]["conditions"] = conditions
    assert job.engine().why(job.name).summary.startswith(f"workload/w {words}")


def test_a_finished_workload_does_not_hide_the_one_that_has_replaced_it():
    job = WholeJob("Job")
    job.others.append(with_meta(job.queued, name="old") | {"status": {"conditions": [condition("Finished", "")]}})
    assert steps(job) == []


def test_a_workload_that_outlives_its_pods_is_answered_for_and_listed_once():
    labels = {"labels": {"kueue.x-k8s.io/pod-group-name": "g"}}
    pods = [dumped(pod(name, meta=labels, nodeName="n"), phase="Failed") for name in "ab"]
    owners = {"ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": name, "uid": name} for name in "ab"]}
    conditions = [condition(each, "") for each in ("QuotaReserved", "Admitted", "WaitingForReplacementPods")]
    queued = dumped(obj("kueue.x-k8s.io/v1beta2", "Workload", "g", owners, spec={}), conditions=conditions)
    engine = loaded(node("n"), *pods, queued)
    for answer in (engine.why("workload/g"), *engine.why()):
        assert (answer.job, answer.state) == ("workload/default/g", "waiting")
        assert "waits for replacement pods" in answer.summary
    assert (len(engine.why()), engine.why("pod/a").state) == (1, "finished")


def test_a_failed_pod_with_a_fixed_name_is_not_replaced_by_a_younger_one():
    job = WholeJob("PyTorchJob")
    job.pods[0]["status"]["phase"], job.pods[1] = "Failed", running_pod(job.top, "j-worker-1", "07:00:00")
    assert steps(job) == [("pod/j-worker-0", "stuck", "the controller of pytorchjob/j")]


def test_a_failed_child_that_a_newer_one_has_replaced_is_no_fault():
    job = WholeJob("JobSet")
    job.add_job("first", conditions=[condition("Failed", "", clock="07:00:00")])
    job.pods.append(running_pod(job.add_job("second", "07:00:01"), "second-x7k2p", "07:00:01"))
    assert steps(job) == []


@pytest.mark.parametrize(
    ("warned", "last_pod", "count"),
    [("11:55:00", "06:00:00", 1), ("11:55:00", "11:56:00", 0), ("11:10:00", "06:00:00", 0)],
)
def test_a_warning_counts_only_if_it_is_recent_and_nothing_has_happened_since(warned, last_pod, count):
    job = WholeJob("RayJob")
    job.pods[1] = running_pod(job.workloads[-1], "j-worker-1", last_pod)
    job.others.append(event_on(job.top, "FailedToCreateRayJobSubmitter", warned))
    assert steps(job) == [("rayjob/j", "blocked", "the controller of rayjob/j")] * count


def test_the_filter_of_a_dump_keeps_why_a_container_is_down_but_not_its_message():
    job = WholeJob("Job")
    job.pods[0]["status"]["conditions"][1] = condition("Ready", "", clock="11:59:59", status="False")
    waiting = {"reason": "CrashLoopBackOff", "message": "hunter2"}
    job.pods[0]["status"]["containerStatuses"] = [{"name": "main", "state": {"waiting": waiting}}]
    answer = job.engine(is_filtered=True).why(job.name)
    assert answer.summary.startswith("pod/j-worker-0 is not ready: container main waits (CrashLoopBackOff).")
    assert "hunter2" not in str(answer.document())


def test_an_ended_job_that_holds_quota_waits_for_kueue():
    job = WholeJob("Job")
    job.top["status"], job.pods = {"conditions": [condition("Complete", "", clock="08:00:00")]}, []
    assert steps(job) == [("job/j", "stuck", "Kueue")]


def test_a_failed_job_quotes_its_failed_child_in_place_of_no_cause():
    job = WholeJob("JobSet")
    job.pods, job.top["status"] = [], {"conditions": [condition("Failed", "FailedJobs")]}
    job.workloads[1]["status"] = {"conditions": [condition("Failed", "DeadlineExceeded", "too late")]}
    unknown = job.engine().why(job.name).happened.unknown
    assert unknown == "The input does not show for certain what has ended it, but job/j-c has failed (too late)."


def test_a_failed_job_with_an_early_loss_does_not_claim_that_nothing_is_named():
    early = member(phase="Failed", containerStatuses=ended())
    job = failed(clock="11:50:00")
    job["status"].pop("failed")
    assert "no loss above is dated shortly before its end" in cluster(job, early).why("train").happened.unknown


def test_the_event_dates_the_refusal_of_a_pod_that_had_run():
    refused = member(phase="Failed", reason="OutOfcpu", startTime=at("07:00:00"))
    happened = cluster(failed(), refused, event("OutOfcpu", "no", type="Warning")).why("train").happened
    assert (happened.cause, happened.losses[0].time) == ("kubelet", at("10:50:00"))


def test_a_job_that_waits_for_quota_is_not_late_with_replacing_its_failed_pod():
    job = WholeJob("Job")
    job.pods = [running_pod(job.top, "j-x7k2p")]
    job.top["spec"]["suspend"], job.pods[0]["status"]["phase"], job.queued["status"] = True, "Failed", {}
    assert steps(job) == [("workload/w", "waiting", "Kueue")]


@pytest.mark.parametrize(("has_pods", "states"), [(False, ["waiting"]), (True, ["waiting", "stuck"])])
def test_a_child_that_kueue_holds_blocks_a_job_only_if_the_rest_of_it_runs(has_pods, states):
    job = WholeJob("JobSet")
    child = job.add_job("late", conditions=[condition("Suspended", "")])
    child["spec"]["suspend"] = True
    job.queued = with_meta(job.queued, **owned_by("batch/v1", "Job", "late")) | {"status": {"conditions": [PENDING]}}
    if not has_pods:
        job.pods, job.workloads = [], [job.top]
    assert [(state, turn) for _, state, turn in steps(job)] == [(state, "Kueue") for state in states]


def test_a_job_that_restarts_for_hours_is_stuck_in_that_status():
    job = WholeJob("VolcanoJob")
    job.pods, job.queued = [], dumped(pod("other", 0, nodeName="n"), phase="Running")
    job.top["status"] = {"state": {"phase": "Restarting", "lastTransitionTime": at("08:00:00")}}
    (step,) = job.engine().why(job.name).steps
    assert (step.text, step.state) == ("has no active pod, and has the status Restarting", "stuck")


def test_a_workload_that_kueue_does_not_see_as_ready_is_quoted():
    job = WholeJob("Job")
    job.queued["status"]["conditions"].append(condition("PodsReady", "WaitForStart", status="False"))
    assert job.engine().why(job.name).summary.startswith("workload/w reports PodsReady=False (WaitForStart).")


def test_gangs_that_one_object_blocks_share_a_line_of_the_list():
    job = WholeJob("JobSet")
    job.pods = [running_pod(job.workloads[-1], "a"), running_pod(job.add_job("second"), "b")]
    for each in job.pods:
        each["spec"]["schedulingGroup"] = {"podGroupName": each["metadata"]["name"]}
        job.others.append(dumped(pod_group(each["metadata"]["name"], 1)))
    job.add_job("third", conditions=[condition("Failed", "")])
    assert [each.steps[0].subject for each in job.engine().why()] == ["job/third"]


def evicted_job(clock, *, grace_ends=None):
    """A job that Kueue evicted at ``clock``. With ``grace_ends``, it is suspended and its pods are being deleted."""
    job = WholeJob("Job")
    job.queued["status"]["conditions"].append(condition("Evicted", "Preempted", clock=clock))
    if grace_ends:
        job.top["spec"]["suspend"] = True
        for each in job.pods:
            each["metadata"]["deletionTimestamp"] = at(grace_ends)
    return job


@pytest.mark.parametrize(
    ("clock", "grace_ends", "state"),
    [
        ("11:59:48", None, "under way"),
        ("11:59:48", "12:00:18", "under way"),
        ("11:40:00", "12:10:00", "under way"),
        ("11:40:00", None, "blocked"),
        ("11:40:00", "11:40:30", "blocked"),
    ],
)
def test_an_eviction_by_kueue_is_under_way_until_it_is_overdue(clock, grace_ends, state):
    job = evicted_job(clock, grace_ends=grace_ends)
    engine = job.engine()
    answer = engine.why(job.name)
    assert {each.state for each in answer.steps} == {state}
    assert (answer.cause, len(engine.why())) == ((None, 0) if state == "under way" else ("stalled", 1))
    assert ("reports Evicted=True" in answer.text(300), "Nothing waits" in answer.text(300)) == (True, False)


def test_a_job_that_was_just_suspended_or_marked_for_eviction_is_not_stalled():
    suspended, marked = WholeJob("Job"), WholeJob("Job")
    suspended.top["spec"]["suspend"], suspended.queued = True, dumped(pod("other", 0, nodeName="n"), phase="Running")
    suspended.top["status"]["conditions"] = [condition("Suspended", "", clock="11:59:48")]
    marked.pods[0]["status"]["conditions"].append(condition("DisruptionTarget", "", clock="11:59:48"))
    assert [state for job in (suspended, marked) for _, state, _ in steps(job)] == ["under way"] * 2


@pytest.mark.parametrize(("finished", "holds_quota"), [("True", False), ("False", True)])
def test_the_workload_of_an_ended_job_holds_quota_until_it_is_finished(finished, holds_quota):
    job = WholeJob("Job")
    job.top["status"]["conditions"] = [condition("Complete", "")]
    job.queued["status"]["conditions"] = [RESERVED, condition("Finished", "", status=finished)]
    texts = [step.text for step in job.engine().why(job.name).steps]
    assert ("has ended, but its Workload holds quota" in texts) == holds_quota


@pytest.mark.parametrize(("created", "expected"), [("10:00:00", ["is being evicted (Preempted)"]), ("10:00:01", [])])
def test_one_newer_pod_outdates_a_groups_eviction_mark(created, expected):
    job, mark = WholeJob("Job"), condition("DisruptionTarget", "Preempted", clock="10:00:00")
    job.others.append(dumped(pod_group("g", 2), conditions=[mark]))
    job.pods[1] = running_pod(job.top, "j-worker-1", created)
    for each in job.pods:
        each["spec"]["schedulingGroup"] = {"podGroupName": "g"}
    assert [step.text for step in job.engine().why(job.name).steps] == expected
