"""What a dump shows of a job beyond the model's finding: doubts, missing pods, leaving pods and other schedulers."""

import pytest

from gangsched.why.evidence.obstacles import obstacles_of_pending
from tests.scheduler.why.loss_records import snapshot
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    dumped,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    queue,
    template,
    vcjob,
)
from tests.scheduler.why.situations import (
    EARLY,
    LATE,
    MOUNT,
    OWNED,
    app,
    event_of,
    pending,
    plain,
    refused,
    running,
    starting,
)

IN_GROUP = {"meta": {"annotations": {"scheduling.k8s.io/group-name": "g"}}, "schedulerName": "volcano"}
OF_JOB = owned_by("batch/v1", "Job", "j")
DNS = running("dns", 0, {"namespace": "kube-system"})


def only(*objects):
    (answer,) = loaded(*objects).why()
    return answer


def table(names, cases):
    return pytest.mark.parametrize(names, cases.values(), ids=cases)


def volcano_group(phase, name="g", meta=None, **spec):
    return dumped(obj(VOLCANO, "PodGroup", name, meta, spec={"minMember": 1, **spec}), phase=phase)


# --- the model would start it -----------------------------------------------------------------------------------------

UNTRIED = "its scheduler ({}) is not running or has not tried it yet; or a rule is not modelled"
USUAL, OF_VOLCANO = UNTRIED.format("default-scheduler"), UNTRIED.format("volcano")
NO_PODS = "its controller is not running or cannot create the pods"

DOUBTS = {
    "untried": ([node("n"), pending()], "", USUAL),
    "refused": (
        [node("n"), refused("j")],
        "",
        "a rule is not modelled; or its scheduler (default-scheduler) is not running or has not tried it again",
    ),
    "own scheduler": ([node("n"), pending(schedulerName="gangsched")], "", UNTRIED.format("gangsched")),
    "victim": ([node("n"), running(priority=0), pending(priority=9)], ", by evicting default/x", USUAL),
    "claim": (
        [node("n"), pending(**MOUNT)],
        "",
        f"a claim that the input lacks is missing or unbound (c); or {USUAL}",
    ),
    "one namespace": (
        [dumped(node("n")), node("added"), pending()],
        "",
        f"{USUAL}; or pods that the input lacks use the capacity (the input holds only those of namespace default)",
    ),
    "two namespaces": ([dumped(node("n")), DNS, pending()], "", USUAL),
    "one namespace of a snapshot": ([dumped(node("n")), pending(), snapshot()], "", USUAL),
    "admitted group without pods": (
        [node("n"), dumped(vcjob("j", 1)), volcano_group("Inqueue", meta=OWNED)],
        "",
        f"{NO_PODS}; or {OF_VOLCANO}",
    ),
    "pending group without pods": (
        [node("n"), DNS, dumped(vcjob("j", 1)), volcano_group("Pending", meta=OWNED)],
        "",
        f"{OF_VOLCANO}; or {NO_PODS}",
    ),
    "no group in a snapshot": (
        [node("n"), dumped(vcjob("j", 1), state={"phase": "Pending"}), snapshot()],
        "",
        f"its controller is not running or cannot create its PodGroup or pods; or {OF_VOLCANO}",
    ),
}


@table(("objects", "evicting", "reasons"), DOUBTS)
def test_a_job_that_only_the_model_starts_gets_the_likely_reasons_in_order(objects, evicting, reasons):
    answer = only(*objects)
    assert answer.brief == f"unknown: it waits in the cluster, but the model would start it now{evicting}."
    assert answer.details[0] == f"Likely reasons: {reasons}."


def test_an_eviction_that_volcano_has_not_made_is_put_down_to_its_release():
    low = running(schedulerName="volcano", priority=0, meta={"annotations": {"volcano.sh/preemptable": "true"}})
    config = {"actions": "allocate, preempt", "tiers": [{"plugins": [{"name": "priority"}, {"name": "predicates"}]}]}
    answer = loaded(node("n"), low, pending(priority=9, schedulerName="volcano"), config=config).why("j")
    assert answer.details[0] == (
        "Likely reasons: the cluster's release of Volcano admits or evicts by other rules than the modelled one;"
        f" or {OF_VOLCANO}."
    )


LEFT_OUT = {
    "group of a refused pod": ([refused("p", **IN_GROUP)], "unknown"),
    "group of an untried pod": ([pending("p", **IN_GROUP)], "invalid"),
    "group, although others are there": ([refused("p", **IN_GROUP), volcano_group("Completed", "other")], "invalid"),
    "queue of an admitted group": ([refused("p", **IN_GROUP), volcano_group("Inqueue", queue="q")], "unknown"),
    "queue of a pending group": ([refused("p", **IN_GROUP), volcano_group("Pending", queue="q")], "queue"),
    "queue, although others are there": (
        [refused("p", **IN_GROUP), volcano_group("Inqueue", queue="q"), queue("other")],
        "queue",
    ),
    "no group": ([refused("p", schedulerName="volcano"), running()], "capacity"),
    "group of kube-scheduler": ([refused("p", schedulingGroup={"podGroupName": "g"})], "invalid"),
}


@table(("objects", "cause"), LEFT_OUT)
def test_a_group_or_queue_counts_as_left_out_only_if_volcano_has_used_it(objects, cause):
    answer = loaded(node("n"), *objects).why("pod/p")
    assert (answer.cause, answer.summary.endswith("is not in the input, so the model cannot judge it.")) == (
        cause,
        cause == "unknown",
    )


# --- pods that are not created ----------------------------------------------------------------------------------------

UNCREATED = "its controller has not created its pods, for a reason that the model does not see."
STARTS = "it waits in the cluster, but the model would start it now."
LIKELY = "Likely reasons: the API server or a webhook refuses them; or the controller is not running, or backs off."
PODLESS = dumped(plain(), ready=0)
PAUSED = dumped(app("Deployment", "d", gpus=1, replicas=2, paused=True), observedGeneration=1)


def denied(kind, name, message="denied", api="batch/v1"):
    said = event_of(kind, name, "FailedCreate", message)
    return {**said, "involvedObject": {**said["involvedObject"], "apiVersion": api}}


def forbidden(reason):
    return denied("Job", "j", f'Error creating: pods "j-" is forbidden: {reason}')


def replica_set(revision):
    return dumped(app("ReplicaSet", f"d-{revision}", owned_by("apps/v1", "Deployment", "d")), replicas=1)


def of_stateful_set(ready):
    first = running("s-0", 1, owned_by("apps/v1", "StatefulSet", "s"))
    first["status"]["conditions"] = [{"type": "Ready", "status": ready}]
    return [dumped(app("StatefulSet", "s", gpus=1, replicas=3), replicas=1), first]


OF_VCJOB = [dumped(vcjob("j", 1)), denied("Job", "j", api="batch.volcano.sh/v1alpha1")]
UNCREATED_PODS = {
    "old refusal by a quota": ([DNS, PODLESS, forbidden("exceeded quota: team")], UNCREATED),
    "long refusal": (
        [DNS, PODLESS, forbidden("word " * 19 + "ab cde")],
        f"the API server refuses its pods, by a rule that is not modelled: {'word ' * 19}...",
    ),
    "paused, with a pod": (
        [dumped(PAUSED, replicas=1), replica_set("1"), running("a", 1, owned_by("apps/v1", "ReplicaSet", "d-1"))],
        UNCREATED,
    ),
    "paused, with a report": ([DNS, PAUSED, denied("Deployment", "d", api="apps/v1")], UNCREATED),
    "ordered, and ready": (of_stateful_set("True"), UNCREATED),
    "ordered, and not ready": (of_stateful_set("False"), "podManagementPolicy OrderedReady waits until s-0 is ready."),
    "admitted by Volcano": ([*OF_VCJOB, volcano_group("Inqueue", meta=OWNED)], UNCREATED),
    "not admitted by Volcano": ([*OF_VCJOB, volcano_group("Pending", meta=OWNED)], STARTS),
    "begun under Volcano": (
        [
            dumped(vcjob("j", 2, template(1), minAvailable=1), running=1),
            volcano_group("Running", meta=OWNED),
            running(
                "j-worker-0",
                1,
                {
                    **OWNED,
                    "annotations": {
                        "scheduling.k8s.io/group-name": "g",
                        "volcano.sh/job-name": "j",
                        "volcano.sh/task-spec": "worker",
                    },
                },
                schedulerName="volcano",
            ),
        ],
        UNCREATED,
    ),
}


@table(("objects", "summary"), UNCREATED_PODS)
def test_the_controller_is_blamed_only_for_pods_that_are_due(objects, summary):
    engine = loaded(node("n"), *objects)
    (listed,) = engine.why()
    assert (listed.summary, engine.why(listed.job).summary) == (summary, summary)


@pytest.mark.parametrize(
    ("status", "reasons"),
    [
        ({"ready": 0}, LIKELY),
        (
            {"failed": 1},
            "Pods of it have failed, and its controller waits longer after each failure before it creates new ones.",
        ),
    ],
)
def test_a_job_without_pods_says_how_many_the_model_has_made(status, reasons):
    assert only(node("n"), DNS, dumped(plain(size=2, each=template(4)), **status)).details == (
        reasons,
        "The model would start it now if they existed.",
        "The cluster has not created 2 pods yet; the model expands the job's template.",
    )


@pytest.mark.parametrize(
    ("more", "text"),
    [([], "The input holds no pod of this or any other job"), ([snapshot()], "The cluster has not created 1 pod yet")],
)
def test_only_a_dump_with_pods_or_a_snapshot_shows_that_a_pod_is_not_created(more, text):
    answer = only(node("n"), dumped(vcjob("j", 1)), volcano_group("Inqueue", meta=OWNED), *more)
    assert answer.details[1:] == (f"{text}; the model expands the job's template.",)


# --- bound pods -------------------------------------------------------------------------------------------------------


def leaving(name, deadline):
    return running(name, 1, {**OF_JOB, "deletionTimestamp": deadline})


NOW = event_of("Pod", "other", "Pulled", "") | {"lastTimestamp": LATE}


@pytest.mark.parametrize(("deadline", "late"), [(LATE, ""), (EARLY, ", and its grace period has passed")])
def test_pods_that_are_being_deleted_are_named(deadline, late):
    answer = loaded(node("n"), NOW, leaving("a", LATE), leaving("b", deadline), running("c", 1, OF_JOB)).why("j")
    said = [f"{step.subject} {step.text}" for step in answer.steps]
    assert said == ["pod/a is being deleted", f"pod/b is being deleted{late}"]


@pytest.mark.parametrize(("phase", "steps"), [("Pending", [("pod/p", "has not started")]), ("Running", [])])
def test_a_bound_pod_that_is_pending_has_not_started(phase, steps):
    bound = starting(LATE)
    bound["status"]["phase"] = phase
    assert [(step.subject, step.text) for step in loaded(node("a"), bound).why("p").steps] == steps


@pytest.mark.parametrize(
    ("first", "is_noted"), [(pending("first", priority=9), True), (pod("first", priority=9), False)]
)
def test_a_figure_that_counts_pods_which_only_the_model_has_bound_says_so(first, is_noted):
    note = "The figures count pods of pod/default/first that only the model has bound."
    assert (note in loaded(node("n"), first, refused("p")).why("p").details) == is_noted


@pytest.mark.parametrize(("cpus", "more", "is_noted"), [(3, [], True), (1, [], False), (3, [snapshot()], False)])
def test_a_queue_that_counts_more_than_the_dump_holds_is_a_caveat(cpus, more, is_noted):
    counted = dumped(queue("default"), allocated={"cpu": str(cpus)})
    answer = only(node("n"), counted, running(schedulerName="volcano"), refused("p", schedulerName="volcano"), *more)
    note = "pods of queue default that the input lacks: its status counts 3 CPUs, and its pods in the input hold 1"
    assert [rule for rule in answer.not_modelled if rule.startswith("pods of queue")] == [note] * is_noted


def replica(name, of, created, **meta):
    meta = {**owned_by("apps/v1", "ReplicaSet", f"d-{of}"), "creationTimestamp": created, **meta}
    return refused(name, meta) if name == "new" else running(name, 4, meta)


@pytest.mark.parametrize(
    ("replicas", "pods", "old"),
    [
        (2, [replica("a", "2", LATE), replica("b", "1", EARLY)], "d-1"),
        (3, [replica("a", "2", LATE), replica("b", "1", EARLY)], None),
        (2, [replica("a", "2", LATE), replica("b", "3", EARLY)], "d-2"),
        (2, [replica("a", "2", LATE), replica("b", "1", EARLY, deletionTimestamp=LATE)], "d-2"),
    ],
)
def test_a_stuck_rollout_names_the_oldest_replica_set_that_stays(replicas, pods, old):
    deployment = dumped(app("Deployment", "d", replicas=replicas), replicas=3)
    details = only(node("n"), deployment, *map(replica_set, "123"), *pods, replica("new", "3", LATE)).details
    text = f"It is in a rollout: the pods of replicaset/{old} stay until new ones are ready."
    expected = [f"{text} With a higher maxUnavailable, old pods go first."] if old else []
    assert [line for line in details if "rollout" in line] == expected


def test_a_rollout_whose_pods_all_run_is_not_stuck():
    deployment = dumped(app("Deployment", "d", replicas=1), replicas=2)
    pods = replica("a", "2", LATE), replica("b", "1", EARLY)
    assert loaded(node("n"), deployment, *map(replica_set, "12"), *pods).why("deploy/d").details == ()


# --- other schedulers -------------------------------------------------------------------------------------------------

ABSENT = "its scheduler, kai, does not exist in the cluster or is not modelled."
UNREADY = [{"type": "Prepared", "status": "False", "message": "not yet"}]


@pytest.mark.parametrize(
    ("objects", "sign"),
    [
        ([running("kai-0", 0)], "pod default/kai-0 seems to run it"),
        ([running("main", 0, {"namespace": "kai"})], "pod kai/main seems to run it"),
        ([running("kaiser", 0)], ""),
        ([pending("kai-0", 0)], ""),
        ([pod("kai-0", 0, nodeName="n")], ""),
        ([event_of("Pod", "j", "FailedScheduling", "no")], "the cluster has reported on the pod"),
        (
            [dumped(pod("j", schedulerName="kai"), phase="Pending", conditions=UNREADY)],
            "the cluster has reported on the pod",
        ),
    ],
)
def test_a_scheduler_that_is_not_modelled_is_known_by_its_pod_or_its_reports(objects, sign):
    own = [] if objects[0]["metadata"]["name"] == "j" else [pending(schedulerName="kai")]
    answers = {each.job: each.summary for each in loaded(node("n"), *own, *objects).why()}
    assert answers["pod/default/j"] == (f"its scheduler, kai, is not modelled; {sign}." if sign else ABSENT)


@pytest.mark.parametrize(
    ("scheduler", "options", "is_bypassed"),
    [
        ("default-scheduler", {}, True),
        ("volcano", {}, False),
        ("kai", {}, False),
        ("default-scheduler", {"policy": "drf"}, False),
    ],
)
def test_a_group_of_volcano_whose_pods_go_to_kube_scheduler_is_pointed_out(scheduler, options, is_bypassed):
    own = refused("p", **IN_GROUP | {"schedulerName": scheduler})
    answer = loaded(node("n"), volcano_group("Pending"), own, **options).why("g")
    text = (
        "Its PodGroup is Volcano's, but its pods have the schedulerName default-scheduler, and kube-scheduler does not"
        " read that group. Set schedulerName: volcano in its pod templates."
    )
    assert [line for line in answer.details if "Volcano's, but" in line] == [text] * is_bypassed


def test_a_group_of_kubernetes_is_not_called_volcanos():
    native = obj("scheduling.k8s.io/v1beta1", "PodGroup", "g", spec={"schedulingPolicy": {"gang": {"minCount": 1}}})
    answer = only(node("n"), dumped(native), pending(schedulingGroup={"podGroupName": "g"}))
    assert answer.details == (f"Likely reasons: {USUAL}.",)


# --- gangs of labels --------------------------------------------------------------------------------------------------

MINIMUM = "pod-group.scheduling.sigs.k8s.io/min-available"


def labelled(minimum, **meta):
    return {"annotations": {"pod-group.scheduling.sigs.k8s.io/name": "g", MINIMUM: minimum}, **meta}


def too_few(minimum):
    ignored = "A scheduler without the plugin for that key ignores the minimum."
    return f"Its gang g has 2 pods, and {MINIMUM} asks for {minimum}. {ignored}"


@pytest.mark.parametrize(
    ("minimum", "gpus", "other", "lines"),
    [
        ("2", 16, pod, []),
        ("3", 16, pod, [too_few(3)]),
        ("3", 16, running, []),
        ("3", 16, lambda name, meta: pod(name, meta=meta, nodeName="n"), [too_few(3)]),
        ("2", 8, pod, [f"A scheduler that honours {MINIMUM} binds no pod: only 1 of the 2 fit."]),
        ("2", 4, pod, []),
        ("2", 16, running, []),
        *((unreadable, 16, pod, []) for unreadable in ("three", "³", "1000000000")),
    ],
)
def test_a_gang_that_only_labels_declare_is_compared_with_its_minimum(minimum, gpus, other, lines):
    pods = pod("a", meta=labelled(minimum)), other("b", meta=labelled(minimum))
    details = loaded(node("n", gpus), *pods).why("pod/a").details
    assert [line for line in details if MINIMUM in line] == lines


KUEUE = "kueue.x-k8s.io/pod-group"


@pytest.mark.parametrize(
    ("marks", "line"),
    [
        ([labelled("3")] * 3, f"A scheduler that honours {MINIMUM} binds no pod: only 1 of the 3 fit."),
        ([labelled("1"), labelled("2")], None),
        ([{"annotations": {MINIMUM: "3"}}], None),
        ([{"annotations": {f"{KUEUE}-name": "g", f"{KUEUE}-total-count": "2"}}] * 2, None),
        (
            [{"annotations": {f"{KUEUE}-name": "g", f"{KUEUE}-total-count": "2"}}],
            f"Its gang g has 1 pod, and {KUEUE}-total-count asks for 2.",
        ),
    ],
)
def test_kueue_needs_all_pods_of_a_group_and_other_schedulers_need_room_for_them(marks, line):
    details = loaded(node("n"), *(pod(f"p{n}", meta=meta) for n, meta in enumerate(marks))).why("pod/p0").details
    assert [each for each in details if MINIMUM in each or KUEUE in each] == [line] * bool(line)


@pytest.mark.parametrize(("size", "is_over"), [(1, False), (2, True)])
def test_a_template_with_a_node_name_is_compared_with_that_node(size, is_over):
    text = f"Its nodeName skips the scheduler, and n lacks {GPU}, so the kubelet fails pods."
    assert loaded(node("n"), plain(size=size, each=template(nodeName="n"))).why("j").details == (text,) * is_over


@pytest.mark.parametrize(("namespace", "is_told"), [(None, True), ("default", True), ("other", False)])
def test_jobs_with_one_obstacle_share_a_caveat(namespace, is_told):
    engine = loaded(node("n"), *(pod(name, meta=labelled("3")) for name in "ab"))
    caveat = f"a cluster would keep pod/default/a, pod/default/b waiting. {too_few(3)}"
    assert obstacles_of_pending(engine, namespace) == [caveat] * is_told


@pytest.mark.parametrize(("on", "gpus", "is_named"), [("n", 1, True), ("n", 0, False), ("small", 1, False)])
def test_a_stalled_job_is_named_only_if_it_holds_devices_on_a_node_that_suits_the_pod(on, gpus, is_named):
    driver = dumped(pod("a", gpus, meta={"labels": {"spark-role": "driver"}}, nodeName=on), phase="Running")
    executor = refused("a-exec", owned_by("v1", "Pod", "a"))
    answer = loaded(node("n"), node("small", 1), running(gpus=1), driver, executor, refused("p")).why("pod/p")
    assert any(line.endswith("may be a deadlock: pod/default/a.") for line in answer.details) == is_named


def test_a_stalled_job_is_named_to_others_that_need_its_cpus_and_not_to_itself():
    driver = dumped(pod("a", 0, 30, {"labels": {"spark-role": "driver"}}, nodeName="n"), phase="Running")
    executor = refused("a-exec", owned_by("v1", "Pod", "a"), gpus=0, cpu=4)
    engine = loaded(node("n"), driver, executor, refused("p", gpus=0, cpu=4))
    assert [any("deadlock" in line for line in engine.why(name).details) for name in ("pod/p", "pod/a")] == [
        True,
        False,
    ]


def test_a_dependent_task_is_no_deadlock_without_the_gang_plugin():
    manifest = vcjob("j", 1, template(1))
    manifest["spec"]["tasks"].append(
        {"name": "late", "replicas": 1, "template": template(1), "dependsOn": {"name": ["worker"]}}
    )
    config = {"actions": "allocate", "tiers": [{"plugins": [{"name": "predicates"}]}]}
    assert loaded(node("n"), manifest, config=config).why("j").details == ()
    assert loaded(node("n"), manifest).why("j").details == (
        "Its gang never forms: with spec.tasks[].dependsOn, late is created only after the other pods run, and they"
        " wait for it. Remove that field, or leave that role out of the minimum.",
    )
