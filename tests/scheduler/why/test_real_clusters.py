"""Model-labelled cases, shaped like public reports of pending jobs and like dumps of a real control plane."""

import json

import pytest
from click.testing import CliRunner

from gangsched.cli.main import main
from tests.scheduler.why.manifests import (
    GPU,
    VOLCANO,
    as_list,
    conf,
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    priority_class,
    queue,
    quota,
    template,
    vcjob,
    with_change,
)

REFUSED = [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "refused"}]
KUEUE, JOBSET = "kueue.x-k8s.io/v1beta2", "jobset.x-k8s.io/v1alpha2"
QUEUED = {"labels": {"kueue.x-k8s.io/queue-name": "lq"}}


def waiting(name="p", gpus=8, **spec):
    return dumped(pod(name, gpus, **spec), conditions=REFUSED)


def running(name="old", gpus=8, **spec):
    return dumped(pod(name, gpus, nodeName="n", **spec), phase="Running", startTime="2026-03-01T10:00:00Z")


def event(kind, name, reason, message):
    subject = {"kind": kind, "name": name}
    return obj("v1", "Event", reason.lower(), involvedObject=subject, reason=reason, message=message)


def kinds(answer):
    return [remedy.kind for remedy in answer.remedies]


@pytest.fixture
def ask(tmp_path):
    def answer(arguments, *manifests):
        (tmp_path / "in.json").write_text(as_list(manifests))
        result = CliRunner().invoke(main, [*arguments.split(), "-f", str(tmp_path / "in.json"), "-o", "json"])
        return json.loads(result.stdout)

    return answer


# --- advice ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("kind", "ends"), [("Rollout", False), ("CloneSet", False), ("RayJob", True)])
def test_a_pod_that_always_restarts_ends_only_with_a_job(kind, ends):
    old = running(meta=owned_by("example.com/v1", kind, "x"), restartPolicy="Always")
    assert ("wait-for-jobs" in kinds(loaded(node("n"), old, waiting()).why("p"))) == ends


@pytest.mark.parametrize(("kind", "role"), [("SparkApplication", "driver"), ("PyTorchJob", "master")])
def test_a_job_that_waits_for_its_own_workers_is_not_waited_for(kind, role):
    owner = owned_by("example.com/v1", kind, "x")
    pods = running(meta={**owner, "labels": {"spark-role": role}}), waiting("worker", meta=owner)
    engine = loaded(node("n"), *pods, waiting())
    assert kinds(engine.why("p")) == ["add-nodes"]
    assert "It is no gang" in engine.why("x").details[0]


def test_a_job_that_only_the_model_starts_is_named_and_not_waited_for():
    answer = loaded(node("n"), waiting("a"), waiting("b")).why("b")
    assert kinds(answer) == ["add-nodes"]
    assert answer.details == ("The figures count pods of pod/default/a that only the model has bound.",)


@pytest.mark.parametrize(("time", "seconds"), [("10:00:30", 30), ("09:00:00", None)])
def test_a_pod_that_outlasts_its_grace_period_has_no_known_end(time, seconds):
    answer = loaded(node("n"), running(meta={"deletionTimestamp": f"2026-03-01T{time}Z"}), waiting()).why("p")
    assert (answer.forecast.starts_in_seconds, "wait-for-jobs" in kinds(answer)) == (seconds, bool(seconds))
    assert ("finalizers" in answer.details[0]) == (not seconds)


@pytest.mark.parametrize(
    ("key", "value", "expected"),
    [
        ("team", "default", ["add-toleration"]),
        ("maintenance", "", ["add-nodes"]),
        ("nvidia.com/gpu-driver-upgrade", "", ["add-nodes"]),
        ("node.kubernetes.io/unreachable", "", ["add-nodes"]),
        ("virtual-kubelet.io/provider", "aci", []),
        ("dedicated", "master", []),
    ],
)
def test_only_a_taint_that_reserves_a_working_node_is_tolerated(key, value, expected):
    taints = [{"key": key, "value": value, "effect": "NoSchedule"}]
    assert kinds(loaded(node("n", taints=taints), pod("p")).why("p")) == expected


def test_the_control_plane_is_not_uncordoned():
    master = node("n", labels={"node-role.kubernetes.io/control-plane": ""}, unschedulable=True)
    assert "uncordon" not in kinds(loaded(master, pod("p")).why("p"))


def test_the_gate_of_an_unknown_controller_stays():
    assert kinds(loaded(node("n"), pod("p", schedulingGates=[{"name": "grove.io/pending"}])).why("p")) == []


def test_a_job_that_cannot_start_and_holds_the_quota_may_be_deleted():
    remedies = loaded(node("n", 1), quota(2), pod("big", 2), pod("p", 1)).why("p").remedies
    assert remedies[1].text == "delete pod/default/big (cannot start, but uses the quota)"


def test_a_master_whose_workers_are_not_created_does_not_start_alone():
    meta = {"annotations": {"scheduling.k8s.io/group-name": "g"}, "labels": {"replica-type": "master"}}
    gang = dumped(obj(VOLCANO, "PodGroup", "g", spec={"minMember": 2}), phase="Inqueue")
    answer = loaded(node("n"), gang, waiting(meta=meta, schedulerName="volcano")).why("g")
    assert (answer.cause, kinds(answer)) == ("quorum", [])


@pytest.mark.parametrize("exists", [True, False])
def test_an_edit_that_a_cluster_refuses_asks_for_a_new_job(exists):
    manifest = (waiting if exists else pod)("p", nodeSelector={"a": "b"})
    assert ("submit it again" in loaded(node("n"), manifest).why("p").remedies[0].text) == exists


# --- causes ---------------------------------------------------------------------------------------------------------


def mounting():
    return waiting(volumes=[{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}])


def test_claims_that_a_dump_leaves_out_hide_no_shortage(ask):
    manifests = node("n"), running(), mounting()
    answer = loaded(*manifests).why("p")
    assert (answer.cause, answer.remedies[0].count) == ("capacity", 1)
    assert "kubectl get pvc" in answer.not_modelled[0]
    assert [each["job"] for each in ask("whatif --add-nodes 1", *manifests)["starts"]] == ["pod/default/p"]


def test_a_claim_is_missing_only_if_the_dump_holds_others():
    answer = loaded(node("n"), mounting()).why("p")
    assert (answer.cause, "unbound (data)" in answer.details[0]) == ("unknown", True)
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    other = dumped(obj("v1", "PersistentVolumeClaim", "other", spec=spec))
    assert '"data" not found' in loaded(node("n"), other, mounting()).why("p").summary


def test_a_job_whose_status_counts_no_pod_is_expanded():
    bounds = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "max": {"cpu": "500m"}}]})
    manifests = node("n", 32), running(), dumped(job("j", scheduling=None), ready=0)
    assert [(each.job, each.cause) for each in loaded(*manifests, bounds).why()] == [("job/default/j", "invalid")]
    assert loaded(*manifests).why("j").summary.startswith("its controller has not created")


def test_a_full_cluster_is_not_blamed_for_pods_that_do_not_exist(ask):
    said = event("Job", "j", "FailedCreate", "no PriorityClass with name high was found")
    manifests = node("n"), running(), dumped(job("j", 1, scheduling=None), ready=0), said
    answer = loaded(*manifests).why("j")
    assert (answer.cause, answer.remedies, len(answer.reported)) == ("unknown", (), 1)
    assert "the next cause is capacity" in answer.details[1]
    assert "has not created its pods" in ask("whatif --add-nodes 1", *manifests)["waiting"][0]["summary"]


def test_the_deadline_of_a_job_below_a_cron_job_or_a_job_set_counts():
    spec = job("x", 1, scheduling=None, activeDeadlineSeconds=600)["spec"]
    child = obj("batch/v1", "Job", "x", owned_by("batch/v1", "CronJob", "c"), spec=spec)
    dump = dumped(child, active=1, startTime="2026-03-01T10:00:00Z"), running(meta=owned_by("batch/v1", "Job", "x"))
    plain = [obj(JOBSET, "JobSet", "a", spec={"replicatedJobs": [{"name": "w", "template": {"spec": spec}}]})]
    for others in (dump, plain):
        assert loaded(node("n"), *others, pod("p")).why("p").forecast.starts_in_seconds == 600


def test_an_admitted_group_without_pods_blames_the_controller():
    gang = obj(VOLCANO, "PodGroup", "g", owned_by("batch.volcano.sh/v1alpha1", "Job", "j"), spec={"minMember": 2})
    answer = loaded(node("n", 16), dumped(vcjob("j")), dumped(gang, phase="Inqueue")).why("j")
    assert (answer.cause, answer.pods) == ("unknown", 2)


def test_an_ordered_stateful_set_waits_for_a_pod_that_is_not_ready():
    labels = {"app": "s"}
    each = template(1, meta={"labels": labels}, restartPolicy="Always")
    spec = {"replicas": 3, "selector": {"matchLabels": labels}, "template": each}
    first = running("s-0", 1, meta=owned_by("apps/v1", "StatefulSet", "s"))
    answer = loaded(node("n"), dumped(obj("apps/v1", "StatefulSet", "s", spec=spec), replicas=1), first).why("s")
    assert answer.brief == "quorum: podManagementPolicy OrderedReady waits until s-0 is ready."


def job_set(meta=None, **child):
    jobs = [{"name": "w", "template": {"spec": job("w", 3, scheduling=None)["spec"]}}]
    inner = job("s-w-0", 3, scheduling=None, **child)
    inner["metadata"] |= owned_by(JOBSET, "JobSet", "s")
    return dumped(obj(JOBSET, "JobSet", "s", meta, spec={"replicatedJobs": jobs})), dumped(inner)


def test_the_followers_that_a_webhook_refuses_count():
    leader = waiting("s-w-0-0-x", meta=owned_by("batch/v1", "Job", "s-w-0"))
    answer = loaded(node("n"), *job_set(), leader, event("Job", "s-w-0", "FailedCreate", "denied")).why("jobset/s")
    assert (answer.pods, answer.remedies[0].count) == (3, 2)


def test_a_job_set_waits_if_its_jobs_are_suspended():
    answers = loaded(node("n", 32), *job_set(QUEUED, suspend=True)).why()
    assert [(each.job, each.cause) for each in answers] == [("jobset/default/s", "queue")]


def test_the_autoscalers_event_is_quoted_beside_the_schedulers():
    said = event("Pod", "p", "NotTriggerScaleUp", "max node group size reached")
    assert loaded(node("n"), running(), waiting(), said).why("p").reported == (
        "pod/p: Unschedulable: refused",
        "pod/p: NotTriggerScaleUp: max node group size reached",
    )


def test_a_resource_that_no_node_has_gets_a_hint():
    assert "check the device plugin" in loaded(node("n", 0), pod("p")).why("p").details[0]
    unlisted = json.loads(json.dumps(pod("p")).replace(GPU, "example.com/fpga"))
    assert "check its device plugin" in loaded(node("n"), unlisted).why("p").details[0]
    misspelt = json.loads(json.dumps(pod("p")).replace(GPU, f"{GPU}s"))
    assert loaded(node("n"), misspelt).why("p").details == (f"The nodes offer {GPU}.",)


def test_a_default_request_is_traced_to_its_limit_range():
    bounds = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "default": {"cpu": 64}}]})
    assert "LimitRange l sets cpu" in loaded(node("n"), bounds, job("j", 1, template(1, 0))).why("j").details[0]


def test_a_misspelt_queue_gets_a_hint():
    assert (
        "there is a queue research"
        in loaded(node("n"), queue("research"), vcjob("j", 1, queue="reserch")).why("j").summary
    )


def test_pods_that_forbid_preemption_are_counted():
    old = running(meta={"annotations": {"volcano.sh/preemptable": "false"}}, schedulerName="volcano")
    config = conf("enqueue, allocate, preempt", "predicates")
    answer = loaded(node("n"), old, pod("p", priority=5, schedulerName="volcano"), config=config).why("p")
    assert "volcano.sh/preemptable is false on 1 running pod" in answer.preemption


def test_a_pod_that_has_ended_is_known(ask):
    answer = ask("why p", node("n"), dumped(pod("p", nodeName="n"), phase="Failed"))
    assert (answer["state"], answer["summary"]) == ("finished", "Its phase is Failed.")


def test_a_dumped_workload_may_have_a_spec_of_any_shape():
    odd = dumped(obj("kubeflow.org/v1", "PyTorchJob", "x", spec="text"))
    assert loaded(node("n"), running(), odd, waiting()).why("p").cause == "capacity"


# --- Kueue ----------------------------------------------------------------------------------------------------------


def queues(*quotas, local=None, **spec):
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


@pytest.mark.parametrize(
    ("objects", "words"),
    [
        (queues(4), "whole quota"),
        (queues(4, 4), "of one flavor"),
        (queues(8, namespaceSelector=None), "no namespaceSelector"),
        (queues(8, local={"stopPolicy": "Hold"}), "LocalQueue lq admits nothing"),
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
    engine = loaded(node("n"), *queues(8, queueingStrategy="StrictFIFO"), *jobs)
    answer = engine.why("workload/w-a")
    assert (answer.job, answer.forecast.position, answer.forecast.waiting) == ("job/default/a", 2, 2)
    assert "behind job/default/b" in answer.summary
    assert "StrictFIFO" not in engine.why("b").text()


def test_a_workload_shows_a_waiting_job_of_any_kind():
    engine = loaded(node("n"), *queues(8), workload("x", "AppWrapper"))
    assert [(each.job, each.cause) for each in engine.why()] == [("appwrapper/default/x", "queue")]
    (line,) = engine.why("x").details
    assert line.startswith(f"Kueue's ClusterQueue cq: {GPU} in flavor f0 has a quota of 8 with 0 in use")


def test_a_suspended_job_is_listed():
    assert [each.cause for each in loaded(node("n"), job("j", suspend=True, scheduling=None)).why()] == ["gated"]


# --- other projects -------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("name", "granted"), [("nvidia.com/gpumem", False), ("example.com/slice", True)])
def test_a_resource_that_an_extender_grants_is_not_called_absent(name, granted):
    pods = json.loads(json.dumps([waiting(), *[running()] * granted]).replace(GPU, name))
    answer = loaded(node("n"), *pods).why("p")
    assert (answer.cause, answer.remedies, name in answer.summary) == ("unknown", (), True)


@pytest.mark.filterwarnings("ignore:.*is not modelled")
def test_a_vendors_plugins_share_one_sentence():
    answer = loaded(node("n"), vcjob("j", 1), config=conf(second="predicates vendor-npu vendor-rdma")).why("j")
    assert len(answer.not_modelled) == 2
    assert answer.text().endswith("Not judged: Volcano's plugins vendor-npu, vendor-rdma are not modelled.")


@pytest.mark.parametrize(
    ("rule", "taints", "kind"),
    [
        ({"nodeSelector": {"a": "b"}}, [], "remove-selector"),
        ({}, [{"key": "a", "effect": "NoSchedule"}], "add-toleration"),
    ],
)
def test_a_remedy_is_made_in_the_roles_of_a_spark_application(rule, taints, kind):
    role = {"cores": 1, "memory": "512m"}
    spec = {"type": "Scala", "sparkVersion": "3.5", "driver": role, "executor": {**role, "instances": 2}, **rule}
    manifests = [node("n", taints=taints), obj("sparkoperator.k8s.io/v1beta2", "SparkApplication", "s", spec=spec)]
    manifests[0]["status"]["allocatable"]["memory"] = "64Gi"
    remedy = loaded(*manifests).why("s").document()["remedies"][0]
    edited, _ = with_change(manifests, None, remedy["change"])
    assert (remedy["kind"], loaded(*edited).why("s").state) == (kind, "running")


def test_a_group_in_another_namespace_is_pointed_out():
    gang = obj(VOLCANO, "PodGroup", "g", {"namespace": "team"}, spec={"minMember": 1})
    member = pod("p", meta={"annotations": {"scheduling.k8s.io/group-name": "g"}}, schedulerName="volcano")
    assert loaded(node("n"), gang, member).why("p").summary.endswith("not in team.")


def test_gangpreempt_may_be_allowed_to_take_a_whole_gang():
    config = conf("enqueue, allocate, gangpreempt", "predicates")
    config["configurations"] = [{"name": "gangpreempt", "arguments": {"allowWholeBundle": False}}]
    high = priority_class("high", 5), vcjob("j", 1, priorityClassName="high")
    remedies = loaded(node("n"), running(schedulerName="volcano"), *high, config=config).why("j").remedies
    assert remedies[0].text.endswith("set allowWholeBundle: true for gangpreempt; this evicts 1 pod: default/old")


def test_an_edited_copy_of_a_dumped_workload_draws_a_warning():
    copies = (dumped(job("j", size), active=1) for size in (1, 2))
    assert any("the edit changes no pod" in each for each in loaded(node("n"), running(), *copies).decoder.warnings)


def test_label_keys_that_a_server_has_merged_are_not_merged_again():
    line = {"key": "hash", "operator": "In", "values": ["x"]}
    term = {"topologyKey": "zone", "matchLabelKeys": ["hash"], "labelSelector": {"matchExpressions": [line]}}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    spec = loaded(waiting(meta={"labels": {"hash": "x"}}, affinity=affinity)).core.pod("default/p").spec
    assert len(spec.pod_anti_affinity.required[0].label_selector.match_expressions) == 1
