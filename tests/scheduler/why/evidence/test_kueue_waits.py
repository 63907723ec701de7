"""The whole sentence on why Kueue holds a job, from its Workload and from the quota tree."""

import pytest

from tests.kueue_manifests import (
    API,
    BLOCK,
    GPU,
    HOST,
    RACK,
    asking,
    flavor,
    host,
    job,
    node,
    placing_flavor,
    queue,
    template,
    topology,
)
from tests.scheduler.why.loss_records import snapshot
from tests.scheduler.why.manifests import dumped, loaded, obj, owned_by

BLOCKED = "waiting for all admitted workloads to be in PodsReady condition"
OF_JOB = "batch/v1", "Job"


def condition(name, status="True", message="", reason=""):
    return {"type": name, "status": status, "message": message, "reason": reason}


PENDING, RESERVED, ADMITTED = condition("QuotaReserved", "False"), condition("QuotaReserved"), condition("Admitted")


def workload(name, *conditions, owner=OF_JOB, to="x", spec=None, **status):
    meta = owned_by(*owner, name) if owner else {}
    manifest = obj(API, "Workload", f"w-{name}", meta, spec={"queueName": to, **(spec or {})})
    return dumped(manifest, conditions=list(conditions), **status)


def holding(name, gpus, to="x", of="a", owner=OF_JOB):
    assigned = {"name": "main", "count": 1, "flavors": {GPU: of}, "resourceUsage": {GPU: gpus}}
    admission = {"clusterQueue": to, "podSetAssignments": [assigned]}
    return workload(name, RESERVED, ADMITTED, owner=owner, to=to, admission=admission)


def held(*conditions, gpus=4, pods=1, **more):
    return [dumped(job("j", "x", pods, gpus, suspend=True)), workload("j", *conditions or [PENDING], **more)]


def answer(*objects, name="job/default/j", nodes=None):
    engine = loaded(*(nodes or [node(), flavor()]), *objects)
    return next((each for each in engine.why() if each.job == name), None)


def checks(**states):
    return [{"name": name, "state": state} for name, state in states.items()]


def line(quota=8, used=0, needs=" (the job needs 4)"):
    return f"Kueue's ClusterQueue x: {GPU} in flavor a has a quota of {quota} with {used} in use{needs}."


X = queue("x", 8)
NO_QUEUE = ["Kueue's LocalQueue x is not in the input."]
NO_WORKLOAD = (
    "it is {} for Kueue's queue x, and the input holds no Workload of it. If the cluster has none either, Kueue is not"
    " running or does not manage this kind or namespace."
)
OF_WORKLOAD = {
    "no reason": (
        [*X, *held()],
        "Kueue keeps it suspended in queue x, and has written no reason.",
        ["By the quotas in the input, Kueue could admit it now, in flavor a.", line()],
    ),
    "checks that it does not list": (
        [*X, *held(RESERVED, admission={"clusterQueue": "x"})],
        "Kueue has reserved its quota, but its admission checks have not passed.",
        [line()],
    ),
    "checks with quota": (
        held(RESERVED, admissionChecks=checks(a="Ready", b="Pending", c="Retry")),
        "Kueue has reserved its quota, but admission check b is Pending; admission check c is Retry.",
        NO_QUEUE,
    ),
    "checks without quota or queues": (
        held(condition("QuotaReserved", "False", "no quota."), admissionChecks=checks(b="Pending", c="Retry")),
        "Kueue keeps it suspended: no quota; admission check c is Retry.",
        NO_QUEUE,
    ),
    "dump without LocalQueues": (
        [X[0], *held(condition("QuotaReserved", "False", "no quota"))],
        "Kueue keeps it suspended: no quota.",
        NO_QUEUE,
    ),
    "dump without the ClusterQueue": (
        [dumped(X[1]), *held(condition("QuotaReserved", "False", "no quota"))],
        "Kueue keeps it suspended: the input has no ClusterQueue x.",
        [],
    ),
    "no Workload": (held()[:1], NO_WORKLOAD.format("suspended"), NO_QUEUE),
    "queue that only the Workload names": (
        [workload("j", PENDING)],
        "Kueue keeps it suspended in queue x, and has written no reason.",
        NO_QUEUE,
    ),
    "timeouts of the past": (
        [*X, holding("old", 8), *held(requeueState={"count": 3})],
        "Kueue keeps it suspended: it needs 4 GPUs, and ClusterQueue x has 0 free;"
        " its quota is held by job/default/old.",
        [line(used=8)],
    ),
    "eviction": (
        held(RESERVED, ADMITTED, condition("Evicted", message="It is preempted.")),
        "Kueue is evicting it: It is preempted.",
        NO_QUEUE,
    ),
    "deactivation": (held(spec={"active": False}), "its Workload is deactivated (spec.active: false).", NO_QUEUE),
    "unknown blocker": (
        held(condition("QuotaReserved", "False", BLOCKED)),
        "Kueue keeps it suspended: admission is blocked until the pods of all admitted jobs are ready"
        " (waitForPodsReady.blockAdmission).",
        NO_QUEUE,
    ),
}


@pytest.mark.parametrize(("objects", "summary", "details"), OF_WORKLOAD.values(), ids=OF_WORKLOAD)
def test_the_workload_says_why_its_job_is_held(objects, summary, details):
    found = answer(*objects)
    assert (found.summary, list(found.details)) == (summary, details)


def test_a_gated_pod_of_a_workload_names_its_queue_by_its_own_label():
    meta = {**owned_by("apps/v1", "ReplicaSet", "web"), "labels": {"kueue.x-k8s.io/queue-name": "x"}}
    spec = template()["spec"] | {"schedulingGates": [{"name": "kueue.x-k8s.io/admission"}]}
    (found,) = loaded(node(), dumped(obj("v1", "Pod", "p", meta, spec=spec))).why()
    assert list(found.details) == NO_QUEUE


def test_conditions_that_explain_come_first_and_say_nothing_twice():
    inactive = dumped(X[0], conditions=[condition("Active", "False", "Can't admit")])
    conditions = (
        condition("PodsReady", "False", reason="WaitForStart"),
        condition("QuotaReserved", "False", "Preempted"),
        condition("Evicted", message="Preempted"),
    )
    assert answer(inactive, X[1], *held(*conditions)).reported == (
        "workload/w-j: QuotaReserved=False: Preempted",
        "clusterqueue/x: Active=False: Can't admit",
        "workload/w-j: PodsReady=False: WaitForStart",
        "workload/w-j: Evicted=True: Preempted",
    )


@pytest.mark.parametrize(
    ("reason", "cause"), [("DeactivatedDueToRequeuingLimitExceeded", "pod-too-large"), ("Deactivated", "queue")]
)
def test_nodes_are_blamed_once_the_job_has_used_up_its_timeouts(reason, cause):
    objects = held(condition("Evicted", reason=reason), gpus=100, spec={"active": False})
    assert answer(*queue("x", 100), *objects).cause == cause


@pytest.mark.parametrize(("state", "is_listed"), [(PENDING, True), (ADMITTED, False), (condition("Finished"), False)])
def test_a_workload_without_its_job_waits_unless_it_is_admitted_or_finished(state, is_listed):
    assert len(loaded(node(), workload("j", state, owner=("x/v1", "AppWrapper"))).why()) == is_listed


@pytest.mark.parametrize(
    ("queues", "caveats"),
    [
        ([], ["Kueue's queues are not in the input"]),
        (X, []),
        (queue("x", 8, admissionChecks=["c"]), ["Kueue's admission checks are not modelled, and count as passed"]),
    ],
)
def test_a_workload_without_its_job_lists_what_is_not_modelled_of_its_queue(queues, caveats):
    (found,) = loaded(node(), *([flavor()] if queues else []), *queues, workload("j", PENDING)).why()
    assert list(found.not_modelled) == caveats


@pytest.mark.parametrize(
    ("quota", "obstacles"), [(2, ["It needs 4 GPUs, more than the whole quota of ClusterQueue x."]), (8, [])]
)
def test_a_quota_that_is_too_small_is_named_beside_another_cause(quota, obstacles):
    pod = dumped(obj("v1", "Pod", "p", owned_by(*OF_JOB, "j"), spec=template(4)["spec"]))
    found = answer(
        *queue("x", quota), holding("old", quota), dumped(job("j", "x", gpus=4)), pod, workload("j", PENDING)
    )
    assert (found.cause, list(found.details[:-1])) == ("unknown", obstacles)


@pytest.mark.parametrize(("own", "is_offered"), [({}, False), ({"zone": "z"}, True)])
def test_no_remedy_removes_the_selector_of_a_flavor(own, is_offered):
    manifest = job("j", "x")
    manifest["spec"]["template"]["spec"]["nodeSelector"] = own
    answer = loaded(node(pool="a" if own else "b"), flavor(), *X, manifest).why("j")
    assert (answer.cause, "remove-selector" in [each.kind for each in answer.remedies]) == ("constraint", is_offered)


@pytest.mark.parametrize(("own", "is_named"), [({}, True), ({"zone": "z"}, False)], ids=["the flavor's", "its own"])
def test_the_flavor_is_named_only_if_its_selector_rules_nodes_out(own, is_named):
    manifest = job("j", "x")
    manifest["spec"]["template"]["spec"]["nodeSelector"] = own
    details = loaded(node(pool="a" if own else "b"), flavor(), *X, manifest).why("j").details
    sentence = (
        "Kueue has assigned it flavor a, which adds the nodeSelector pool=a."
        " Kueue does not choose another flavor while the job stays admitted."
    )
    assert [line for line in details if "flavor" in line] == [sentence] * is_named


def test_a_flavor_is_named_if_its_nodes_are_full_and_it_rules_out_a_free_node():
    occupant = obj("v1", "Pod", "other", spec=template(1)["spec"] | {"nodeName": "full"})
    found = loaded(node("full", 1), node("free", pool="b"), occupant, flavor(), *X, job("j", "x")).why("j")
    assert any("flavor a, which adds the nodeSelector pool=a" in line for line in found.details)


def test_a_flavor_without_nodes_is_named_although_another_selector_rules_the_nodes_out_first():
    manifest = job("j", "x")
    manifest["spec"]["template"]["spec"]["nodeSelector"] = {"area": "z"}
    found = loaded(node(pool="b"), flavor(), *X, manifest).why("j")
    assert "by nodeSelector area=z" in found.summary
    assert any("flavor a, which adds the nodeSelector pool=a" in line for line in found.details)


@pytest.mark.parametrize(("pool", "is_named"), [("a", True), ("old", False)], ids=["unchanged", "relabelled"])
def test_a_dumped_jobs_flavor_is_named_only_for_a_selector_that_it_would_add(pool, is_named):
    spec = template(4)["spec"] | {"nodeSelector": {"pool": pool}}
    pod = dumped(obj("v1", "Pod", "p", owned_by(*OF_JOB, "j"), spec=spec))
    admitted = holding("j", 4)
    found = loaded(dumped(node(pool="b")), flavor(), *X, dumped(job("j", "x", gpus=4)), admitted, pod).why("j")
    assert f"nodeSelector pool={pool}" in found.summary
    assert any("Kueue has assigned it flavor a" in line for line in found.details) == is_named


# --- the quota tree ---------------------------------------------------------------------------------------------------


def member(name, quota, limits=None, **spec):
    return queue(name, quota, limits, cohortName="all", **spec)


def counted(queues, gpus):
    reserved = [{"name": "a", "resources": [{"name": GPU, "total": gpus}]}]
    return [dumped(queues[0], flavorsReservation=reserved), queues[1]]


NONE_FREE = "it needs 4 GPUs, and ClusterQueue x has 0 free"
BEYOND = "more than the whole quota of ClusterQueue x and all that it may borrow"
UNSEEN = "that no running Workload of the input holds (the input lacks other namespaces, or Kueue's count is stale)"
HEAD = dumped(job("head", "y", gpus=8, suspend=True)), workload("head", PENDING, to="y")
OF_QUOTA = {
    "largest holder first": (
        [*X, holding("small", 3), holding("large", 5), *held()],
        f"{NONE_FREE}; its quota is held by job/default/large, job/default/small",
    ),
    "borrowed": (
        [*member("x", 4), *member("y", 4), holding("b", 8, "y"), *held()],
        f"{NONE_FREE}; its own quota is borrowed by job/default/b, and reclaimWithinCohort is Never",
    ),
    "borrowed, and it must borrow too": (
        [*member("x", 2), *member("y", 4), holding("b", 6, "y"), *held()],
        f"{NONE_FREE}; what it may borrow is held by job/default/b",
    ),
    "own holders, borrowers, and the rest": (
        [
            *member("x", 4),
            *member("y", 1),
            *member("z", 5),
            holding("own", 2),
            holding("b", 3, "y"),
            holding("c", 5, "z"),
            *held(),
        ],
        f"{NONE_FREE}; its quota is held by job/default/own;"
        " what it may borrow is held by job/default/b, job/default/c",
    ),
    "its own holder borrows": (
        [*member("x", 4), *member("y", 4), holding("own", 8), *held()],
        f"{NONE_FREE}; its quota is held by job/default/own",
    ),
    "may not borrow": (
        [*member("x", 4, {"borrowingLimit": 0}), *member("y", 4), holding("own", 4), holding("b", 4, "y"), *held()],
        f"{NONE_FREE}; its quota is held by job/default/own",
    ),
    "two full flavors": (
        [flavor("b"), *queue("x", {"a": 4, "b": 4}), holding("one", 4), holding("two", 4, of="b"), *held()],
        f"{NONE_FREE}; its quota is held by job/default/one, job/default/two",
    ),
    "the flavor that is large enough": (
        [flavor("b"), *queue("x", {"a": 2, "b": 5}), holding("one", 4, of="b"), *held()],
        "it needs 4 GPUs, and ClusterQueue x has too little in any one flavor that suits it (free: 1 in b, 2 in a);"
        " its quota is held by job/default/one",
    ),
    "beyond the cohort": ([*member("x", 1), *member("y", 2), *held()], f"it needs 4 GPUs, {BEYOND} (3 in all)"),
    "beyond two flavors": (
        [flavor("b"), *member("x", {"a": 1, "b": 2}), *held()],
        f"it needs 4 GPUs, {BEYOND} (3 in all)",
    ),
    "borrowingLimit": (
        [*member("x", 1, {"borrowingLimit": 2}), *member("y", 8), *held()],
        f"it needs 4 GPUs, {BEYOND} (3 in all); the borrowingLimit of x decides that",
    ),
    "lendingLimit": (
        [*member("x", 1, {"lendingLimit": 0}), *member("y", 8, {"lendingLimit": 1}), *member("z", 1), *held()],
        f"it needs 4 GPUs, {BEYOND} (3 in all); the lendingLimit of y keeps the rest",
    ),
    "head of another queue": (
        [*member("x", 0), *member("y", 8, queueingStrategy="StrictFIFO"), holding("old", 2, "y"), *HEAD, *held()],
        "the free quota is kept for job/default/head of a StrictFIFO queue",
    ),
    "stale count": ([*counted(X, 8), *held()], f"{NONE_FREE}; its status counts 8 GPUs {UNSEEN}"),
    "stale count of a finished job": (
        [*counted(X, 8), workload("old", condition("Finished"), admission={"clusterQueue": "x"}), *held()],
        f"{NONE_FREE}; its status counts 8 GPUs {UNSEEN[:-1]}; the Workloads of job/default/old are finished)",
    ),
    "stale count of a lender": (
        [*member("x", 0), *counted(member("y", 4), 4), *counted(member("z", 2), 2), *held()],
        f"{NONE_FREE}; the status of ClusterQueue y counts 4 GPUs {UNSEEN}",
    ),
}


@pytest.mark.parametrize(("objects", "reason"), OF_QUOTA.values(), ids=OF_QUOTA)
def test_the_answer_says_what_is_free_and_who_holds_the_rest(objects, reason):
    assert answer(*objects).summary == f"Kueue keeps it suspended: {reason}."


def plain_pod(phase, meta=None):
    return dumped(obj("v1", "Pod", "old", meta, spec=template(8)["spec"] | {"nodeName": "n"}), phase=phase)


@pytest.mark.parametrize(
    ("owner", "more", "has_ended"),
    [
        (OF_JOB, [snapshot()], True),
        (OF_JOB, [], False),
        (OF_JOB, [snapshot(), plain_pod("Running", owned_by(*OF_JOB, "old"))], False),
        (OF_JOB, [snapshot("Job")], False),
        (("x/v1", "AppWrapper"), [snapshot()], False),
        (None, [snapshot()], False),
        (("v1", "Pod"), [plain_pod("Succeeded")], True),
        (("v1", "Pod"), [], False),
    ],
)
def test_a_holder_counts_as_gone_only_if_the_input_would_show_it(owner, more, has_ended):
    summary = answer(*X, holding("old", 8, owner=owner), *held(), *more).summary
    assert ("although the job has ended or is gone" in summary) == has_ended


def test_only_a_strict_queue_makes_a_job_wait_behind_another():
    first = dumped(job("first", "x", gpus=8, suspend=True)), workload("first", PENDING, spec={"priority": 9})
    engine = loaded(node(), flavor(), *member("x", 4), *member("y", 4), *HEAD, *first, *held())
    found = engine.why("j")
    assert found.summary == "Kueue keeps it suspended in queue x, and has written no reason."
    assert found.forecast.text() == "It is number 2 of 2 in queue x."


def test_the_line_on_the_quota_adds_up_the_pods_and_names_the_cohort():
    found = answer(*member("x", 8), holding("old", 5), *held(gpus=2, pods=2))
    assert found.details == (f"{line(used=5)} It may borrow in cohort all.",)


# --- topologies -------------------------------------------------------------------------------------------------------


def in_rack(pods, name="j", to="x", **annotations):
    return asking(job(name, to, pods, 4), required_topology=RACK, **annotations)


def down(manifest):
    return {**manifest, "status": {**manifest["status"], "conditions": [{"type": "Ready", "status": "False"}]}}


ONE_OF_TWO = (
    f"it requires one {RACK}, and the best one, b/r1, has free capacity for 1 of 2 pods, even if all other jobs end"
)


@pytest.mark.parametrize(
    ("others", "ruled_out"),
    [
        ([down(host("b-r1-2"))], "; ruled out: 1 node by not being Ready"),
        ([node("bare")], "; ruled out: 1 node by the lack of the label example.com/block"),
        ([host("b-r1-2", pool="b", unschedulable=True)], ""),
    ],
)
def test_the_nodes_of_the_flavor_that_a_topology_cannot_use_are_counted(others, ruled_out):
    (found,) = loaded(host("b-r1-1"), *others, topology(), placing_flavor(), *queue("x", 99), in_rack(2)).why()
    assert found.summary == f"Kueue holds it: {ONE_OF_TWO}{ruled_out}."


def test_without_nodes_a_lack_of_quota_is_still_named():
    found = answer(*X, holding("old", 8), *held(), nodes=[topology(), placing_flavor()])
    assert found.summary == f"Kueue keeps it suspended: {NONE_FREE}; its quota is held by job/default/old."


def test_a_topology_without_hosts_checks_no_taint():
    nodes = host("b-r1-1"), host("b-r2-1", taints=[{"key": "team", "effect": "NoSchedule"}])
    (found,) = loaded(*nodes, topology([BLOCK, RACK]), placing_flavor(), *queue("x", 99), in_rack(2)).why()
    assert found.summary == f"Kueue holds it: {ONE_OF_TWO}."


def test_the_room_is_counted_in_the_slices_that_the_job_asks_for():
    sliced = in_rack(2, slice_required_topology=HOST, slice_size=2)
    (found,) = loaded(host("b-r1-1"), host("b-r1-2"), topology(), placing_flavor(), *queue("x", 99), sliced).why()
    assert f"has free capacity for 0 of 2 pods in slices of 2 within one {HOST}, even if" in found.summary


def test_a_strict_queue_of_another_cohort_competes_for_the_room_of_a_shared_topology():
    nodes = [host("b-r1-1", 8), topology(), placing_flavor()]
    found = answer(*X, *queue("y", 8, queueingStrategy="StrictFIFO"), *HEAD, *held(), nodes=nodes)
    assert found.summary.endswith("the free quota or capacity is kept for job/default/head of a StrictFIFO queue.")
