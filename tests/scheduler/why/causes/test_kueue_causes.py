"""The first lines of an answer name what holds a job in Kueue, and the remedies undo that."""

import json

import pytest

from tests.kueue_manifests import API, after, cluster, configuration, flavor, job, node, queue, queued, template
from tests.scheduler.why.manifests import dumped, loaded, obj, owned_by

NOON, LATER = "2026-03-02T12:00:00Z", "2026-03-02T12:03:00Z"
BLOCKED = "waiting for all admitted workloads to be in PodsReady condition"


def condition(name, status, message="", reason=""):
    return {"type": name, "status": status, "message": message, "reason": reason, "lastTransitionTime": NOON}


def workload(name, *conditions, owner=("batch/v1", "Job"), spec=None, **status):
    meta = {**owned_by(*owner, name), "creationTimestamp": NOON}
    manifest = obj(API, "Workload", f"w-{name}", meta, spec={"queueName": "x", **(spec or {})})
    return dumped(manifest, conditions=list(conditions), **status)


def held(*conditions, gpus=1, spec=None, **status):
    conditions = conditions or [condition("QuotaReserved", "False")]
    return dumped(job("j", "x", gpus=gpus, suspend=True)), workload("j", *conditions, spec=spec, **status)


def dump(*objects, queues=None):
    return loaded(node(gpus=8), flavor(), *(queues or queue("x", 16)), *objects)


def kinds(answer):
    return [[step.kind for step in remedy.parts] for remedy in answer.remedies]


@pytest.mark.parametrize(
    ("stopped", "targets"), [((0,), ["clusterqueue/x"]), ((1, 0), ["localqueue/x", "clusterqueue/x"])]
)
def test_a_stop_policy_is_named_and_cleared(stopped, targets):
    queues = queue("x", 16)
    for at in stopped:
        queues[at]["spec"]["stopPolicy"] = "Hold"
    engine = dump(*held(), queues=queues)
    assert "its stopPolicy is Hold" in engine.why()[0].summary
    (remedy,) = engine.why("j").remedies
    assert (remedy.kind, remedy.who) == ("clear-stop-policy", "administrator")
    assert [command[2] for command in remedy.commands] == targets
    remedy.apply(engine)
    assert after(engine) == {"j": 1}


def test_a_deactivated_workload_is_reactivated():
    evicted = condition("Evicted", "True", "exceeded the maximum number of re-queuing retries")
    engine = dump(*held(evicted, spec={"active": False}))
    answer = engine.why("j")
    assert answer.summary.startswith("its Workload is deactivated (spec.active: false): exceeded the maximum")
    (remedy,) = answer.remedies
    assert remedy.shell_lines() == [
        """kubectl patch workload.kueue.x-k8s.io/w-j --namespace=default --type=merge -p '{"spec":{"active":true}}'"""
    ]
    remedy.apply(engine)
    assert after(engine) == {"j": 1}


def backing_off(gpus):
    timed_out = condition("Evicted", "True", "Exceeded the PodsReady timeout", "PodsReadyTimeout")
    return dump(*held(timed_out, gpus=gpus, requeueState={"count": 3, "requeueAt": LATER}))


def test_a_backoff_is_waited_for():
    answer = backing_off(1).why("j")
    assert "backs off (3 timeouts so far)" in answer.summary
    assert [(each.kind, each.who, each.commands) for each in answer.remedies] == [("wait-for-backoff", "owner", ())]


def test_a_pod_that_fits_no_node_comes_before_its_backoff():
    engine = backing_off(12)
    assert engine.why()[0].brief == "pod-too-large: pod j-00000 needs 12 GPUs; the largest node has 8."
    assert kinds(engine.why("j")) == [["wait-for-backoff", "add-larger-nodes"]]


def test_nodes_are_not_blamed_before_a_timeout():
    answer = dump(*held(gpus=20)).why("j")
    assert answer.cause == "queue"
    assert answer.details[0].startswith("On the present nodes, the next cause is pod-too-large")


def test_an_admission_check_is_quoted_before_routine_conditions():
    routine = [condition(name, "True", name) for name in ("QuotaReserved", "Requeued", "PodsReady")]
    checks = [{"name": "provision", "state": "Pending", "message": "stockout"}]
    answer = dump(*held(*routine, admissionChecks=checks)).why("j")
    assert answer.summary == "Kueue has reserved its quota, but admission check provision is Pending: stockout."
    assert "stockout" in answer.reported[0]


@pytest.mark.parametrize(("requeued", "is_named"), [("False", True), ("True", False)])
def test_the_check_that_has_evicted_it_is_named_until_it_is_requeued(requeued, is_named):
    states = condition("QuotaReserved", "False", "waits"), condition("Requeued", requeued, reason="AdmissionCheck")
    answer = dump(*held(*states, admissionChecks=[{"name": "prefetch", "state": "Pending"}])).why("j")
    assert ("admission check prefetch is Pending" in answer.summary) == is_named


@pytest.mark.parametrize("is_dump", [False, True])
@pytest.mark.parametrize(("key", "expected"), [("spot", [["add-toleration"]]), ("maintenance", [])])
def test_a_taint_of_a_flavor_is_tolerated_unless_it_protects_the_nodes(key, expected, is_dump):
    tainted = flavor()
    tainted["spec"]["nodeTaints"] = [{"key": key, "effect": "NoSchedule"}]
    engine = loaded(node(), tainted, *queue("x", 8), *(held() if is_dump else [job("j", "x")]))
    answer = engine.why("j")
    assert kinds(answer) == expected
    for remedy in answer.remedies:
        remedy.apply(engine)
        assert after(engine) == {"j": 1}


def test_without_the_queues_the_workload_gives_the_cause():
    answer = loaded(node(), *held(condition("QuotaReserved", "False", "insufficient unused quota"))).why("j")
    assert answer.summary == "Kueue keeps it suspended: insufficient unused quota."


@pytest.mark.parametrize("is_configured", [True, False])
def test_a_blocked_admission_names_the_blocker(is_configured):
    owner = owned_by("batch/v1", "Job", "warmup")
    pods = [
        dumped(obj("v1", "Pod", f"warmup-{at}", owner, spec=template(5)["spec"] | placed))
        for at, placed in enumerate([{"nodeName": "n"}, {}])
    ]
    states = condition("QuotaReserved", "True"), condition("Admitted", "True"), condition("PodsReady", "False")
    warmup = dumped(job("warmup", "x", 2, 5)), workload("warmup", *states, admission={"clusterQueue": "x"}), *pods
    config = [configuration(waitForPodsReady={"timeout": "1h", "blockAdmission": True})] * is_configured
    answer = dump(*config, *warmup, *held(condition("QuotaReserved", "False", BLOCKED))).why("j")
    assert "until the pods of job/default/warmup are ready" in answer.summary
    assert [each.shell_lines() for each in answer.remedies] == [
        ["kubectl delete job/warmup --namespace=default"]
    ] * is_configured


@pytest.mark.parametrize("state", ["PodsReady", "Finished"])
def test_a_job_that_is_ready_or_finished_is_not_named_as_a_blocker(state):
    admitted = condition("QuotaReserved", "True"), condition("Admitted", "True")
    others = [
        workload(name, *admitted, last, admission={"clusterQueue": "x"})
        for name, last in (("warmup", condition("PodsReady", "False")), ("innocent", condition(state, "True")))
    ]
    summary = dump(*others, *held(condition("QuotaReserved", "False", BLOCKED))).why("j").summary
    assert ("warmup" in summary, "innocent" in summary) == (True, False)


def deployment(replicas):
    pods = template(2)
    pods["metadata"]["labels"], pods["spec"]["restartPolicy"] = {"app": "web"}, "Always"
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}, "template": pods}
    return queued("apps/v1", "Deployment", "web", "x", **spec)


def test_a_deployment_that_holds_the_quota_is_scaled_down():
    engine = cluster(queue("x", 6), deployment(4), job("j", "x", gpus=2))
    remedy = engine.why("j").remedies[-1]
    # Its waiting replica goes first, and would otherwise take the quota.
    assert remedy.text == "scale deployment/default/web from 4 to 2 to free the quota"
    assert remedy.shell_lines() == [
        "kubectl scale deployment/web --namespace=default --current-replicas=4 --replicas=2"
    ]
    assert "/spec/replicas" in json.dumps(remedy.document()["change"]["workloads"])
    remedy.apply(engine)
    engine.run()
    assert engine.why() == []


def test_no_replica_is_removed_for_its_own_sibling():
    answer = cluster(queue("x", 6), deployment(4)).why("web")
    assert kinds(answer) == [["raise-nominal-quota"], ["lower-replicas"]]
    assert answer.remedies[1].shell_lines() == [
        "kubectl scale deployment/web --namespace=default --current-replicas=4 --replicas=3"
    ]


def test_a_gated_replica_is_judged_by_its_own_workload():
    meta = owned_by("apps/v1", "ReplicaSet", "web")
    specs = {"a": {"nodeName": "n"}, "b": {"schedulingGates": [{"name": "kueue.x-k8s.io/admission"}]}}
    pods = [dumped(obj("v1", "Pod", name, meta, spec=template()["spec"] | spec)) for name, spec in specs.items()]
    admitted = workload("a", condition("Admitted", "True"), owner=("v1", "Pod"))
    pending = workload("b", condition("QuotaReserved", "False", "no quota"), owner=("v1", "Pod"))
    assert loaded(node(), *pods, admitted, pending).why("web").summary == "Kueue keeps it gated: no quota."


@pytest.mark.parametrize("budget", range(60, 140, 20))
def test_a_search_that_runs_out_of_work_while_it_scales_the_job_down_still_answers(budget, monkeypatch):
    for name, value in {"SMALL_CLUSTER": 0, "LEAST_BUDGET": budget, "BUDGET_PER_OBJECT": 0}.items():
        monkeypatch.setattr(f"gangsched.why.remedies.effort.{name}", value)
    answer = cluster(queue("x", 6), deployment(4)).why("web")
    assert answer.remedies[0].kind == "raise-nominal-quota"
    assert answer.stopped_early or answer.remedies[-1].kind == "lower-replicas"
