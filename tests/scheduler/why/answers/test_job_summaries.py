"""What ``why`` says of a job that needs no scheduler, and which job a name leads to."""

import pytest

from gangsched.manifests.dumps.snapshots import Unread
from gangsched.why.ask import why
from tests.kueue_manifests import API
from tests.scheduler.why.manifests import (
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    template,
    vcjob,
    with_meta,
)
from tests.scheduler.why.readings import (
    at,
    composite,
    gang,
    lines,
    members,
    only_answer,
    pod_group,
    snapshot,
    volcano_group,
)
from tests.scheduler.why.situations import JOBSET, MOUNT, OF_TRAIN, QUEUED, app, pending, plain, running, waiting

pytestmark = pytest.mark.filterwarnings("ignore::gangsched_framework.errors.GangschedWarning")


def condition(kind, status="True", **more):
    return {"type": kind, "status": status, **more}


def reading(answer):
    return [f"{answer.job} {answer.state} {answer.bound}/{answer.pods}", *lines(answer)]


def said(name, *manifests):
    return reading(loaded(node("n"), *manifests).why(name))


LEAVING = {"deletionTimestamp": at("12:00:00")}
NOON = dumped(pod("clock", 0, nodeName="n"), phase="Running", startTime=at("12:00:00"))
GATED = {"schedulingGates": [{"name": "hold"}]}
FAILED = dumped(plain("train", 2), conditions=[condition("Failed", reason="DeadlineExceeded", message="late")])
ELSEWHERE = {"managedBy": "kueue.x-k8s.io/multikueue"}


@pytest.mark.parametrize(
    ("workload", "expected"),
    [
        (dumped(app("Deployment", "j", replicas=0)), ["deployment/default/j finished 0/0", "It is scaled to zero."]),
        (dumped(with_meta(plain(), **LEAVING)), ["job/default/j finished 0/0", "It is being deleted."]),
        (
            dumped(plain(), conditions=[condition("Complete")]),
            ["job/default/j finished 0/0", "Its status is Complete."],
        ),
        (
            dumped(plain(**ELSEWHERE), active=1),
            ["job/default/j unknown 0/0", "unknown: MultiKueue runs it in another cluster (managedBy), so ask there."],
        ),
        (
            dumped(plain(suspend=True, **ELSEWHERE)),
            ["job/default/j waiting 0/1", "gated: it is suspended (suspend: true), so it has no pods."],
        ),
    ],
)
def test_a_workload_without_pods_is_judged_by_its_status(workload, expected):
    assert said("j", NOON, workload) == expected


@pytest.mark.parametrize(
    ("own", "expected"),
    [
        (running("p"), ["pod/default/p running 1/1", "Nothing waits: it is on n."]),
        (pod("p", meta=LEAVING), ["pod/default/p finished 0/1", "Its pods have ended or are being deleted."]),
        (
            running("p", meta=LEAVING),
            ["pod/default/p running 1/1", "All its pods are being deleted, and none has a replacement."],
        ),
        (
            dumped(pod("p", nodeName="n"), phase="Pending", conditions=[condition("PodScheduled")]),
            ["pod/default/p running 1/1", "No pod waits for a node: it is on n."],
        ),
    ],
)
def test_a_pod_that_does_not_wait(own, expected):
    engine = loaded(node("n"), NOON, own)
    assert (reading(engine.why("p")), engine.why()) == (expected, [])


@pytest.mark.parametrize(
    ("status", "created", "is_stuck"),
    [
        ({"conditions": [condition("PodScheduled", lastTransitionTime=at("11:55:00"))]}, "11:00:00", True),
        ({"conditions": [condition("PodScheduled", lastTransitionTime=at("11:55:01"))]}, "11:00:00", False),
        ({"conditions": [condition("PodScheduled")], "startTime": at("11:55:01")}, "11:00:00", False),
        ({"conditions": [condition("PodScheduled")]}, "11:55:00", True),
    ],
)
def test_a_pod_is_stuck_five_minutes_after_it_was_bound(status, created, is_stuck):
    own = dumped(pod("p", meta={"creationTimestamp": at(created)}, nodeName="n"), phase="Pending", **status)
    stuck = "not-started: the scheduler has done its part, but the kubelet has not started 1 pod on n."
    assert [each.brief for each in loaded(node("n"), NOON, own).why()] == [stuck] * is_stuck


@pytest.mark.parametrize(
    ("status", "is_listed"),
    [
        ({}, True),
        ({"conditions": [condition("PodGroupInitiallyScheduled")]}, False),
        ({"conditions": [condition("PodGroupInitiallyScheduled", "False")]}, True),
        ({"conditions": [condition("DisruptionTarget")]}, True),
    ],
)
def test_an_empty_group_waits_unless_it_has_run(status, is_listed):
    assert len(loaded(node("n"), pod_group("g", 1) | {"status": status}).why()) == is_listed


@pytest.mark.parametrize("phase", ["Running", "Completed"])
def test_an_empty_group_of_volcano_does_not_wait_if_it_has_run(phase):
    assert loaded(node("n"), volcano_group("g", 1, phase)).why() == []


SCHEDULED_EARLY = {"phase": "Pending", "conditions": [condition("PodScheduled", lastTransitionTime=at("11:00:00"))]}


@pytest.mark.parametrize(
    ("meta", "expected"),
    [
        (
            {},
            [
                "partly running",
                "not-started",
                "the scheduler has done its part, but the kubelet has not started 1 pod on n.",
            ],
        ),
        (LEAVING, ["running", None, "No pod waits for a node: it is on n."]),
    ],
)
def test_a_job_runs_only_in_part_while_a_pod_that_is_to_stay_is_stuck(meta, expected):
    stuck = dumped(pod("b", 1, meta=OF_TRAIN | meta, nodeName="n"), **SCHEDULED_EARLY)
    answer = loaded(node("n"), NOON, running("a", 1, OF_TRAIN), stuck).why("train")
    assert [answer.state, answer.cause, answer.summary] == expected


@pytest.mark.parametrize(("own", "is_quoted"), [(waiting(gpus=9), True), (running("p"), False), (pod("p", 9), False)])
def test_the_cluster_is_quoted_only_on_its_own_job_that_waits(own, is_quoted):
    event = obj(
        "v1", "Event", "e", involvedObject={"kind": "Pod", "name": "p"}, reason="FailedScheduling", message="no"
    )
    assert bool(loaded(node("n"), NOON, own, event).why("p").reported) == is_quoted


@pytest.mark.parametrize(("status", "cause"), [({}, "not-started"), ({"observedGeneration": 1}, "unknown")])
def test_an_old_workload_without_a_status_has_no_controller(status, cause):
    old = dumped(with_meta(plain(), creationTimestamp=at("11:00:00")), **status)
    answer = loaded(node("n"), NOON, old).why("j")
    assert (answer.cause, answer.observed) == (cause, True)


def test_a_workload_shares_no_answer_with_a_lone_pod_like_its_first():
    answers = loaded(node("n"), pod("old", nodeName="n"), plain("a", 1), plain("b", 2)).why()
    assert [each.summary.partition(";")[0] for each in answers] == ["needs 1 pod of 8 GPUs", "needs 2 pods of 8 GPUs"]


def test_the_list_keeps_to_its_namespace():
    in_lab = [with_meta(each, namespace="lab") for each in (pod("p", 9), plain(suspend=True))]
    engine = loaded(node("n"), pod("q", 9), plain("k", suspend=True), *in_lab)
    assert [each.job for each in engine.why(namespace="lab")] == ["job/lab/j", "pod/lab/p"]


def test_equal_pods_share_no_answer_that_names_one_of_them():
    answers = loaded(node("n"), pod("a", 9), pod("b", 9)).why()
    assert [each.summary for each in answers] == [f"pod {name} needs 9 GPUs; the largest node has 8." for name in "ab"]


# --- failures ---------------------------------------------------------------------------------------------------------

LEFT = running("a", 1, OF_TRAIN), running("b", 1, OF_TRAIN | LEAVING), pending("c", 1, OF_TRAIN)


def test_a_failed_job_names_the_pods_that_keep_their_nodes():
    assert said("train", FAILED, *LEFT)[:3] == [
        "job/default/train finished 2/3",
        "Its status is Failed (late). That came after its deadline.",
        "These of its pods still hold their nodes: a.",
    ]


def test_a_job_has_failed_while_its_controller_still_stops_its_pods():
    failing = dumped(plain("train"), conditions=[condition("FailureTarget", message="too often")])
    assert said("train", failing, LEFT[1])[:2] == [
        "job/default/train finished 1/1",
        "Its status is Failed (too often).",
    ]


def test_a_job_that_is_failing_gets_no_new_pods():
    failing = dumped(plain("train"), conditions=[condition("FailureTarget", message="too often")])
    engine = loaded(node("n"), failing, running("dns", 0))
    assert (list(engine.cluster.jobs), engine.why("train").pods) == (["pod/default/dns"], 0)


def test_a_recent_failure_counts_the_pods_that_are_left_and_has_no_forecast():
    (failure,) = loaded(node("n"), FAILED, *LEFT).recent_failures()
    assert (reading(failure)[0], failure.forecast) == ("job/default/train finished 2/3", None)


def test_an_aborted_job_says_how_it_comes_back():
    assert said("j", dumped(vcjob("j"), state={"phase": "Aborted"}))[1] == (
        "Its status is Aborted. Volcano creates its pods again after vcctl job resume."
    )


def test_a_group_of_a_failed_job_is_finished_too():
    group = dumped(pod_group("g", 1)), running("a", 1, OF_TRAIN, schedulingGroup={"podGroupName": "g"})
    assert said("podgroup/g", FAILED, *group)[0] == "podgroup/default/g finished 1/1"


def test_a_pod_of_a_failed_job_runs_if_it_has_a_node_and_else_never_will():
    assert said("pod/a", FAILED, *LEFT)[:2] == ["pod/default/a running 1/1", "No pod waits for a node: it is on n."]
    assert said("pod/c", FAILED, *LEFT)[:2] == [
        "pod/default/c finished 0/1",
        "It belongs to job/default/train. Its status is Failed (late).",
    ]
    assert loaded(node("n"), FAILED, *LEFT).why() == []


@pytest.mark.parametrize(("owner", "is_led"), [(OF_TRAIN, True), (owned_by("batch/v1", "Job", "other"), False)])
def test_a_pod_that_has_ended_leads_only_to_its_own_job(owner, is_led):
    ended = dumped(pod("p", meta=OF_TRAIN, nodeName="n"), phase="Succeeded")
    line = "Its job has 1 pod without a node; see gangsched why job/default/train"
    found = said("pod/p", ended, running(meta=owner), waiting("q", meta=owner))
    assert found == ["pod/default/p finished 0/1", "Its phase is Succeeded.", *[line] * is_led]


@pytest.mark.parametrize(
    ("group", "namespace", "is_led"), [("g", "default", True), ("h", "default", False), ("g", "lab", False)]
)
def test_a_member_that_has_ended_leads_only_to_its_own_group(group, namespace, is_led):
    def ended(name, of, namespace):
        return dumped(pod(name, meta={"namespace": namespace}, schedulingGroup={"podGroupName": of}), phase="Succeeded")

    others = ended("p" if namespace == "lab" else "q", "g", namespace), *map(dumped, gang(9))
    own = ended("p", group if namespace == "default" else "h", "default")
    line = "Its group lacks running pods; see gangsched why podgroup/default/g"
    assert said("pod/default/p", own, *others)[2:] == [line] * is_led


@pytest.mark.parametrize(
    ("phase", "workload", "cause"),
    [("Failed", [], "quorum"), ("Succeeded", [], None), ("Failed", [dumped(plain("train", 1), active=1)], None)],
)
def test_a_group_of_a_workload_lacks_members_only_if_one_has_failed_and_the_workload_is_unknown(phase, workload, cause):
    alive, ended = members("g", 1, 1, meta=OF_TRAIN, nodeName="n")
    group = dumped(pod_group("g", 3)), dumped(alive, phase="Running"), dumped(ended, phase=phase)
    assert loaded(node("n"), *workload, *group).why("podgroup/g").cause == cause


@pytest.mark.parametrize(
    "minimum, phase, cause", [(2, "Failed", "quorum"), (1, "Failed", None), (2, "Succeeded", None)]
)
def test_a_dumped_tree_lacks_a_failed_child_only_if_it_needs_it(minimum, phase, cause):
    groups = composite("t", minimum), pod_group("a", 1, "t"), pod_group("b", 1, "t")
    (alive,), (ended,) = members("a", 1, nodeName="n"), members("b", 1, nodeName="n")
    pods = dumped(alive, phase="Running"), dumped(ended, phase=phase)
    assert loaded(node("n"), *map(dumped, groups), *pods).why("t").cause == cause


def test_a_group_is_listed_for_failed_members_but_not_for_absent_ones():
    def group(*phases):
        pods = members("g", 1, 1, 1, nodeName="n")
        return dumped(pod_group("g", 3)), *(dumped(each, phase=p) for each, p in zip(pods, phases, strict=False))

    assert loaded(node("n"), *group("Running", "Succeeded")).why() == []
    assert only_answer(node("n"), *group("Running", "Failed", "Failed")).summary == (
        "its group g has 1 of the 3 pods that it asks for: g-1, g-2 have failed, and no replacement exists."
    )


def evicted(victim):
    engine = loaded(node("n"), victim)
    engine.run()
    engine.apply(pod("high", 4, priority=9))
    return engine


def test_a_pod_that_the_simulation_has_evicted_is_gone():
    engine = evicted(pod("low"))
    assert reading(engine.why("low")) == [
        "pod/default/low evicted 0/1",
        "The scheduler evicts it for pod/default/high.",
    ]
    engine.run()
    assert reading(engine.why("low")) == [
        "pod/default/low finished 0/0",
        "It is gone. That came after a preemption by pod/default/high.",
    ]


def test_an_eviction_that_is_still_to_come_has_happened_only_to_a_job_of_plain_manifests():
    high = pod("high", priority=9)
    plain_victim, real_victim = (
        loaded(node("n"), low, high).why("low") for low in (pod("low", nodeName="n"), running("low"))
    )
    assert (plain_victim.happened.cause, real_victim.happened) == ("preemption", None)


def test_a_pod_that_a_controller_has_created_again_keeps_its_past():
    engine = evicted(app("StatefulSet", "low", serviceName="s"))
    engine.run()
    assert [engine.why(name).happened.cause for name in ("pod/low-0", "statefulset/low")] == ["preemption"] * 2


def test_the_other_pods_of_a_job_that_fails_end_with_the_victim():
    engine = evicted(plain("low", 2, template(4), backoffLimit=0))
    summaries = {engine.why(key).summary for key in engine.cluster.pods if "low" in key}
    assert summaries == {"The scheduler evicts it for pod/default/high.", "It ends with an evicted pod of its job."}


def test_a_group_of_plain_pods_is_listed_once_for_its_failed_member():
    labels = {"kueue.x-k8s.io/pod-group-name": "g", **QUEUED["labels"]}
    meta = {"labels": labels, "annotations": {"kueue.x-k8s.io/pod-group-total-count": "3"}}
    pods = running("a", 1, meta), running("b", 1, meta), dumped(pod("c", meta=meta), phase="Failed")
    assert reading(only_answer(node("n"), *pods))[0] == "pod/default/a partly running 2/3"


def test_a_tree_is_not_held_against_the_number_of_its_pods():
    tree = composite("r", 2), *gang(1, parent="r", nodeName="n")
    assert loaded(node("n"), *map(dumped, tree)).why("r").cause is None


def test_a_pod_without_any_time_is_not_called_stuck():
    own = dumped(pod("p", nodeName="n"), phase="Pending", conditions=[condition("PodScheduled")])
    engine = loaded(node("n"), own)
    engine.advance(600)
    engine.apply(NOON)
    assert engine.why() == []


# --- which job a name means -------------------------------------------------------------------------------------------


def test_a_workload_with_several_gangs_counts_those_that_wait():
    jobs = [{"name": "w", "replicas": 3, "template": {"spec": job("w", 1)["spec"]}}]
    found = said("s", obj(JOBSET, "JobSet", "s", spec={"replicatedJobs": jobs}))
    assert (found[0], found[2:]) == (
        "jobset/default/s partly running 1/3",
        ["Waiting: 2 of its 3 gangs. This answer is for podgroup/default/s-w-1."],
    )


@pytest.mark.parametrize(
    "namesake",
    [
        running(meta=owned_by("batch/v1", "Job", "j")),
        dumped(pod("x", meta=owned_by("batch/v1", "Job", "j")), phase="Failed"),
    ],
)
def test_a_job_of_volcano_keeps_its_kind_in_json_if_a_pod_names_a_batch_job_like_it(namesake):
    assert loaded(node("n"), node("m"), namesake, vcjob("j", 1)).why("vcjob/j").job == "vcjob/default/j"


def test_a_named_pod_of_a_gang_counts_alone_and_names_its_gang():
    found = said("pod/g-1", *gang(8, 8))
    assert (found[0], found[2:]) == ("pod/default/g-1 waiting 0/1", ["It is scheduled as part of podgroup/default/g."])


def test_a_gang_of_a_cluster_below_its_quorum_counts_the_pods_that_exist():
    assert reading(only_answer(node("n"), *map(dumped, gang(1, minimum=2))))[0] == "podgroup/default/g waiting 0/1"


def test_the_empty_group_of_a_workload_that_has_ended_is_finished():
    group = dumped(with_meta(volcano_group("g", 1), **OF_TRAIN), phase="Pending")
    done = dumped(plain("train"), conditions=[condition("Complete")])
    assert said("g", group, done) == ["podgroup/default/g finished 0/0", "Its status is Complete."]


def test_a_composite_without_pods_can_be_named():
    assert said("r", composite("r", 1))[1] == "quorum: needs 1 child group and has 0; 1 missing."


@pytest.mark.parametrize(("gpus", "heard"), [(9, [("pod-too-large", (), None)]), (8, [])])
def test_a_listener_hears_only_a_cause_and_hears_it_before_the_search(gpus, heard):
    early = []
    why(loaded(node("n"), pod("p", gpus)), "p", None, early.append)
    assert [(each.cause, each.remedies, each.trials) for each in early] == heard


def workload(name, *owners, reserved="False"):
    references = [each for kind, of in owners for each in owned_by("v1", kind, of)["ownerReferences"]]
    manifest = obj(API, "Workload", name, {"ownerReferences": [each | {"controller": False} for each in references]})
    held = condition("QuotaReserved", reserved, message="no quota")
    return dumped(manifest | {"spec": {"queueName": "x"}}, conditions=[held])


def test_the_workload_of_a_group_of_plain_pods_leads_to_all_of_them():
    gated = {"schedulingGates": [{"name": "kueue.x-k8s.io/admission"}]}
    pods = (pending(name, meta=QUEUED, **gated) for name in "ab")
    assert said("workload/w", *pods, running(gpus=1), workload("w", ("Pod", "a"), ("Pod", "b")))[:2] == [
        "workload/default/w waiting 0/2",
        "gated: Kueue keeps it gated: no quota.",
    ]


def test_a_job_that_kueue_holds_is_listed_although_it_has_an_owner_and_no_pods():
    def child(name):
        manifest = obj("example.com/v1", "Flow", name, owned_by("example.com/v1", "Parent", "p"))
        held = workload(f"w-{name}")
        return dumped(manifest), with_meta(held, **owned_by("example.com/v1", "Flow", name))

    answer = only_answer(node("n"), NOON, *child("f"))
    assert (answer.job, answer.brief) == ("flow/default/f", "queue: Kueue keeps it suspended: no quota.")
    assert (answer.observed, answer.forecast) == (True, None)
    assert answer.not_modelled == ("Kueue's queues are not in the input",)


# --- what could not be listed -----------------------------------------------------------------------------------------

CLAIMING = {"resourceClaims": [{"name": "d", "resourceClaimName": "d"}]}
NOT_READ = "unknown: the nodes, or the pods of other namespaces, were not read, so the model cannot place it."


def unlisted(kind):
    return f"unknown: {kind} objects could not be listed, so the model cannot place it."


@pytest.mark.parametrize(
    ("kind", "objects", "brief"),
    [
        ("PodGroup", members("g", 9), unlisted("PodGroup")),
        ("PodGroup", gang(9), "pod-too-large: pod g-0 needs 9 GPUs; the largest node has 8."),
        ("PodGroup", [pod("p", 9)], "pod-too-large: pod p needs 9 GPUs; the largest node has 8."),
        ("PersistentVolume", [*gang(1, **MOUNT), *members("g", 1, first=1)], unlisted("PersistentVolume")),
        ("PersistentVolume", gang(1, minimum=2, **MOUNT), "quorum: needs 2 pods and has 1; 1 missing."),
        ("PersistentVolume", [pod("p", **MOUNT, **GATED)], "gated: scheduling gates hold it: hold."),
        ("ResourceSlice", [*gang(1, **CLAIMING), *members("g", 1, first=1)], unlisted("ResourceSlice")),
        ("Pod", [pod("p", 9)], NOT_READ),
        ("Pod", [pod("p", **GATED)], "gated: scheduling gates hold it: hold."),
        (
            "Pod",
            [pod("p", 9, schedulerName="x")],
            "no-scheduler: its scheduler, x, does not exist in the cluster or is not modelled.",
        ),
    ],
)
def test_only_the_causes_that_come_before_an_unlisted_kind_are_certain(kind, objects, brief):
    manifests = snapshot(*map(dumped, (node("n"), *objects)), unread=[Unread(kind, "things")])
    assert only_answer(*manifests).brief == brief
