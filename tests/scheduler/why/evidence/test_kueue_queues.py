"""Jobs that wait in a LocalQueue, or that Kueue can never admit."""

import pytest

from tests.scheduler.why.manifests import (
    GPU,
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
)
from tests.scheduler.why.situations import (
    QUEUED,
    pending,
    plain,
)

KUEUE = "kueue.x-k8s.io/v1beta2"


# --- Kueue ----------------------------------------------------------------------------------------------------------


def cluster_queue(*quotas, local=None, **spec):
    flavors = [{"name": f"f{at}", "resources": [{"name": GPU, "nominalQuota": n}]} for at, n in enumerate(quotas)]
    for flavor in flavors:
        flavor["resources"].append({"name": "cpu", "nominalQuota": 64})
    spec = {"namespaceSelector": {}, "resourceGroups": [{"flavors": flavors}], **spec}
    local = obj(KUEUE, "LocalQueue", "lq", spec={"clusterQueue": "cq", **(local or {})})
    return (
        obj(KUEUE, "ClusterQueue", "cq", spec=spec),
        local,
        *(obj(KUEUE, "ResourceFlavor", f["name"]) for f in flavors),
    )


def workload(name, kind="Job", **spec):
    return dumped(obj(KUEUE, "Workload", f"w-{name}", owned_by("x/v1", kind, name), spec={"queueName": "lq", **spec}))


def queued_job(name):
    manifest = job(name, 1, suspend=True, scheduling=None)
    manifest["metadata"] |= QUEUED
    return manifest


def job_in_small_queue(resource=GPU, **spec):
    flavors = [{"name": "f", "resources": [{"name": resource, "nominalQuota": 4}]}]
    manifest = job("j", 1, suspend=True)
    manifest["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "lq"}
    spec = {"namespaceSelector": {}, "resourceGroups": [{"flavors": flavors}], **spec}
    shared = obj(KUEUE, "ClusterQueue", "cq", spec=spec)
    return (
        node("n"),
        shared,
        obj(KUEUE, "LocalQueue", "lq", spec={"clusterQueue": "cq"}),
        obj(KUEUE, "ResourceFlavor", "f"),
        manifest,
    )


# --- Kueue ----------------------------------------------------------------------------------------------------------


def team_queue(to="all", flavor="f", cohort=None, **limit):
    resources = [{"name": name, "nominalQuota": 4, **limit} for name in ("cpu", GPU)]
    groups = [{"flavors": [{"name": "f", "resources": resources}]}]
    return [
        obj(
            KUEUE, "ClusterQueue", "all", spec={"namespaceSelector": {}, "cohortName": cohort, "resourceGroups": groups}
        ),
        obj(KUEUE, "LocalQueue", "team", spec={"clusterQueue": to}),
        obj(KUEUE, "ResourceFlavor", flavor),
    ]


def queued(name="j", **spec):
    manifest = job(name, 1, scheduling=None, **spec)
    manifest["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "team"}
    return manifest


@pytest.mark.parametrize(
    ("objects", "words"),
    [
        (cluster_queue(4), "whole quota"),
        (cluster_queue(4, 4), "of one flavor"),
        (cluster_queue(8, namespaceSelector=None), "no namespaceSelector"),
        (cluster_queue(8, local={"stopPolicy": "Hold"}), "LocalQueue lq admits nothing"),
    ],
)
@pytest.mark.parametrize("command", ["why", "run", "whatif --add-nodes 1"])
def test_every_answer_says_that_kueue_would_not_admit_the_job(ask, command, objects, words):
    answer = ask(command, node("n"), *objects, queued_job("j"))
    assert "Kueue has not admitted its job" in str(answer)
    assert words in str(answer)
    assert not answer.get("bindings")


def test_a_strict_queue_names_its_head():
    jobs = dumped(queued_job("a")), workload("a"), dumped(queued_job("b")), workload("b", priority=5)
    engine = loaded(node("n"), *cluster_queue(8, queueingStrategy="StrictFIFO"), *jobs)
    answer = engine.why("workload/w-a")
    assert (answer.job, answer.forecast.position, answer.forecast.waiting) == ("job/default/a", 2, 2)
    assert "behind job/default/b" in answer.summary
    assert "StrictFIFO" not in engine.why("b").text()


def test_a_workload_shows_a_waiting_job_of_any_kind():
    engine = loaded(node("n"), *cluster_queue(8), workload("x", "AppWrapper"))
    assert [(each.job, each.cause) for each in engine.why()] == [("appwrapper/default/x", "queue")]
    (line,) = engine.why("x").details
    assert line.startswith(f"Kueue's ClusterQueue cq: {GPU} in flavor f0 has a quota of 8 with 0 in use")


def test_a_job_that_kueue_cannot_admit_is_told_so():
    assert "8 GPUs, more than the whole quota" in loaded(*job_in_small_queue()).why("j").summary
    assert "all that it may borrow" in loaded(*job_in_small_queue(cohortName="all")).why("j").summary
    assert f"no quota for {GPU}" in loaded(*job_in_small_queue("cpu")).why("j").summary


def test_the_workload_tells_why_a_job_is_still_suspended():
    def summary(*more):
        return loaded(*map(dumped, job_in_small_queue()), *more).why("j").summary

    workload = obj(KUEUE, "Workload", "w", owned_by("batch/v1", "Job", "j"))
    assert "more than the whole quota" in summary()
    assert "holds no Workload" in loaded(*map(dumped, job_in_small_queue())).why("j").details[0]
    assert "has admitted it" in summary(dumped(workload, conditions=[{"type": "Admitted", "status": "True"}]))
    assert "deactivated" in summary(dumped({**workload, "spec": {"active": False}}))


@pytest.mark.parametrize(
    ("queues", "words"),
    [
        (team_queue(cohort="c", borrowingLimit=3), "and all that it may borrow"),
        (team_queue(to="al"), "no ClusterQueue al, only all"),
        (team_queue(cohort="c", flavor="g"), "no ResourceFlavor f, only g"),
    ],
)
def test_a_job_that_kueue_never_admits_is_not_said_to_wait_for_nothing(queues, words):
    answer = loaded(node("n"), *queues, queued()).why("j")
    assert (answer.state, answer.cause) == ("waiting", "queue")
    assert words in answer.summary


@pytest.mark.parametrize("limit", [{}, {"borrowingLimit": 4}])
def test_a_job_that_may_borrow_enough_has_no_obstacle(limit):
    lender = {**team_queue(cohort="c")[0], "metadata": {"name": "lender"}}
    assert (
        loaded(node("n"), *team_queue(cohort="c", **limit), lender, queued())
        .why("j")
        .summary.startswith("Nothing waits")
    )


def test_the_workloads_that_hold_the_quota_are_named():
    def workload(name, *holding):
        manifest = obj(KUEUE, "Workload", name, owned_by("batch/v1", "Job", name), spec={"queueName": "team"})
        pod_set = {"name": "main", "flavors": {GPU: "f"}, "resourceUsage": {GPU: "4"}}
        status = {"admission": {"clusterQueue": "all", "podSetAssignments": [pod_set]}} if holding else {}
        return dumped(manifest, conditions=[{"type": each, "status": "True"} for each in holding], **status)

    lender = {**team_queue(cohort="c")[0], "metadata": {"name": "lender"}}
    workloads = workload("j"), workload("h", "QuotaReserved"), workload("old", "QuotaReserved", "Finished")
    answer = loaded(node("n"), *team_queue(cohort="c"), lender, dumped(queued(suspend=True)), *workloads).why("j")
    assert answer.summary.endswith("its quota is held by job/default/h.")


def test_a_gate_that_outlasts_admission_is_not_called_normal():
    admitted = [{"type": "Admitted", "status": "True"}]
    workload = dumped(obj(KUEUE, "Workload", "w", owned_by("v1", "Pod", "j")), conditions=admitted)
    gated = pending(schedulingGates=[{"name": "kueue.x-k8s.io/admission"}])
    assert "although it has admitted" in loaded(node("n"), gated, workload).why("j").summary


def test_a_misspelt_local_queue_is_named():
    local = obj(KUEUE, "LocalQueue", "team", spec={"clusterQueue": "all"})
    labelled = plain()
    labelled["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "taem"}
    summary = loaded(node("n"), local, labelled).why("j").summary
    assert summary == "Kueue has not admitted its job: its namespace has no LocalQueue taem, only team."
