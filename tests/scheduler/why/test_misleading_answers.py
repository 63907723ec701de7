"""Model-labelled cases in which a plausible answer or remedy would mislead the operator of a real cluster."""

import json

import pytest
from click.testing import CliRunner

from gangsched.cli.main import main
from tests.scheduler.why.manifests import (
    GPU,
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
    quota,
    template,
    with_change,
)

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
KUEUE = "kueue.x-k8s.io/v1beta2"


def running(name="x", gpus=8, meta=None, **spec):
    return dumped(pod(name, gpus, meta=meta, nodeName="n", **spec), phase="Running")


def pending(name="j", gpus=8, meta=None, **spec):
    return dumped(pod(name, gpus, meta=meta, **spec), phase="Pending")


def plain(name="j", size=1, each=None, **spec):
    return job(name, size, each, scheduling=None, **spec)


def app(kind, name, meta=None, gpus=8, **spec):
    each = template(gpus, meta={"labels": {"app": "a"}}, restartPolicy="Always")
    return obj("apps/v1", kind, name, meta, spec={"selector": {"matchLabels": {"app": "a"}}, "template": each, **spec})


def failed_create(kind, name):
    subject = {"kind": kind, "name": name}
    return dumped(obj("v1", "Event", "e", involvedObject=subject, reason="FailedCreate", message="denied"))


def kinds(answer):
    return [remedy.kind for remedy in answer.remedies]


def test_a_daemon_pod_keeps_its_node_and_its_remedy_edits_the_daemon_set():
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n"]}]}
    tied = {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}
    daemon = pending(meta=owned_by("apps/v1", "DaemonSet", "d"), affinity=tied)
    manifests = (
        node("n"),
        dumped(node("m")),
        priority_class("high", 9),
        dumped(app("DaemonSet", "d")),
        running(),
        daemon,
    )
    answer = loaded(*manifests).why("ds/d")
    assert kinds(answer) == ["raise-priority", "wait-for-jobs"]
    assert "It may use 1 node, with 0 of 8 GPUs free." in answer.details
    (edit,) = answer.remedies[0].document()["change"]["workloads"]
    assert edit["jsonPatch"] == [{"op": "add", "path": "/spec/template/spec/priorityClassName", "value": "high"}]


def test_pods_that_the_cluster_refuses_take_no_room():
    refused = dumped(plain("bad"), ready=0), failed_create("Job", "bad")
    engine = loaded(node("n"), running(gpus=0), *refused, plain())
    assert engine.why("j").state == "running"
    assert [(each.job, each.cause) for each in engine.why()] == [("job/default/bad", "unknown")]
    engine.run()
    assert list(engine.bindings) == ["default/j-00000"]


def test_a_refusal_that_a_quota_explains_ends_with_the_quota():
    refused = dumped(plain(size=2, each=template(2)), ready=0), failed_create("Job", "j")
    engine = loaded(node("n"), quota(6), running(gpus=4), *refused)
    assert engine.why("j").cause == "quota"
    engine.delete("pod/x")
    engine.run()
    assert len(engine.bindings) == 2


def test_a_rollout_that_a_quota_blocks_is_not_called_running():
    failure = [{"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate", "message": "exceeded quota"}]
    deployment = dumped(app("Deployment", "d", gpus=4, replicas=1), replicas=1, conditions=failure)
    old = dumped(app("ReplicaSet", "d-old", owned_by("apps/v1", "Deployment", "d"), replicas=1), replicas=1)
    answer = loaded(
        node("n"), quota(4), deployment, old, running("d-old-1", 4, owned_by("apps/v1", "ReplicaSet", "d-old"))
    ).why("deploy/d")
    assert (answer.state, answer.cause) == ("partly running", "quota")
    assert kinds(answer) == ["raise-max-unavailable", "raise-quota"]
    assert "replicaset/d-old stay" in answer.text(200)


def test_a_deployment_quotes_the_event_of_its_replica_set():
    child = dumped(app("ReplicaSet", "d-1", owned_by("apps/v1", "Deployment", "d")), replicas=0)
    manifests = dumped(app("Deployment", "d"), observedGeneration=1), child, failed_create("ReplicaSet", "d-1")
    assert loaded(node("n"), running(gpus=0), *manifests).why("deploy/d").reported == (
        "deployment/d: FailedCreate: denied",
    )


def test_nobody_waits_for_a_driver_of_spark_submit_whose_executors_wait():
    executor = pending("e", meta={**owned_by("v1", "Pod", "x"), "labels": {"spark-role": "executor"}})
    driver = running(meta={"labels": {"spark-role": "driver"}})
    assert "wait-for-jobs" not in kinds(loaded(node("n"), driver, pending(), executor).why("pod/j"))


@pytest.mark.parametrize("shuts_down", [True, False])
def test_a_ray_job_frees_its_room_only_if_it_shuts_its_cluster_down(shuts_down):
    cluster = {"headGroupSpec": {"template": template(restartPolicy="Always")}}
    spec = {"entrypoint": "x", "rayClusterSpec": cluster, "activeDeadlineSeconds": 60}
    ray = dumped(
        obj("ray.io/v1", "RayJob", "r", spec=spec | {"shutdownAfterJobFinishes": shuts_down}),
        jobDeploymentStatus="Running",
    )
    answer = loaded(node("n"), ray, running(meta=owned_by("ray.io/v1", "RayJob", "r")), pending()).why("j")
    assert ("wait-for-jobs" in kinds(answer), answer.forecast.starts_in_seconds) == (
        shuts_down,
        60 if shuts_down else None,
    )


@pytest.mark.parametrize(
    ("meta", "more", "offered"),
    [
        (None, [], True),
        ({"namespace": "kube-system"}, [], False),
        (owned_by("apps/v1", "DaemonSet", "d"), [], False),
        (
            None,
            [quota(0, scopeSelector={"matchExpressions": [{"scopeName": "PriorityClass", "operator": "Exists"}]})],
            False,
        ),
    ],
)
def test_a_higher_priority_harms_no_system_pod_and_heeds_the_quota_of_its_class(meta, more, offered):
    manifests = node("n"), priority_class("high", 9), running(gpus=4, meta=meta), running("y", 2, priority=10**9)
    answer = loaded(*manifests, *more, plain(each=template(4))).why("j")
    assert ("raise-priority" in kinds(answer)) == offered


def test_an_eviction_names_the_disruption_budget():
    budget = obj("policy/v1", "PodDisruptionBudget", "b", spec={"minAvailable": 1, "selector": {}})
    assert (
        "PodDisruptionBudget"
        in loaded(node("n"), priority_class("high", 9), budget, running(), plain()).why("j").text()
    )


def test_a_scheduler_that_has_bound_pods_is_not_replaced():
    answer = loaded(node("n"), running(gpus=1, schedulerName="other"), pending(gpus=1, schedulerName="other")).why("j")
    assert (answer.cause, answer.remedies) == ("no-scheduler", ())


def selecting(label, value):
    return template(nodeSelector={label: value})


def near(app):
    return {REQUIRED: [{"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": app}}}]}


CLAIM = obj(
    "v1",
    "PersistentVolumeClaim",
    "c",
    spec={"storageClassName": "fast", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}},
)
MOUNT = {"volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": "c"}}]}
INIT = [{"name": "fetch", "image": "i", "resources": {"requests": {"cpu": 64}}}]


@pytest.mark.parametrize(
    ("each", "more", "line"),
    [
        (selecting("pool", "a10"), [], "No node has pool=a10; they have a100."),
        (selecting("pools", "a100"), [], "No node has the label pools; some have pool."),
        (
            template(affinity={"podAffinity": near("db")}),
            [],
            "No running pod in namespace default matches its pod affinity.",
        ),
        (
            template(meta={"labels": {"app": "a"}}),
            [running(gpus=0, affinity={"podAntiAffinity": near("a")})],
            "The anti-affinity is that of default/x.",
        ),
        (template(**MOUNT), [CLAIM], "The StorageClass fast of claim c is not in the input."),
        (template(cpu=500), [], "Did you mean cpu: 500m? Without the m, it counts whole CPUs."),
        (
            template(initContainers=INIT),
            [],
            "Its init container fetch requests more cpu than its containers, and that counts.",
        ),
    ],
)
def test_the_answer_names_what_stands_behind_a_rule(each, more, line):
    assert line in loaded(node("n", labels={"pool": "a100"}), *more, plain(each=each)).why("j").details


@pytest.mark.parametrize(("label", "remedies"), [("kubernetes.io/arch", []), ("pool", ["remove-selector"])])
def test_the_platform_of_an_image_is_not_removed(label, remedies):
    assert kinds(loaded(node("n"), plain(each=selecting(label, "arm64"))).why("j")) == remedies


@pytest.mark.parametrize("field", ["runtimePatches", "podTemplateOverrides", "podSpecOverrides"])
def test_a_train_job_gets_its_toleration_in_the_field_that_it_uses(field):
    api = "trainer.kubeflow.org/v1alpha1"
    jobs = [{"name": "node", "template": {"spec": {"template": template()}}}]
    runtime = obj(api, "ClusterTrainingRuntime", "r", spec={"template": {"spec": {"replicatedJobs": jobs}}})
    own = {} if field == "runtimePatches" else {field: [{"targetJobs": [{"name": "node"}]}]}
    train = obj(api, "TrainJob", "j", spec={"runtimeRef": {"name": "r"}, **own})
    manifests = [node("n", taints=[{"key": GPU, "effect": "NoSchedule"}]), runtime, train]
    (remedy,) = loaded(*manifests).why("j").remedies
    edited, _ = with_change(manifests, None, remedy.document()["change"])
    assert (set(edited[-1]["spec"]), loaded(*edited).why("j").state) == ({"runtimeRef", field}, "running")


@pytest.mark.parametrize(("size", "text"), [(1, "Its gang g has 1 pod"), (2, "binds no pod: only 1 of the 2 fit")])
def test_a_gang_of_labels_is_held_against_its_minimum(size, text):
    labels = {"pod-group.scheduling.sigs.k8s.io/name": "g", "pod-group.scheduling.sigs.k8s.io/min-available": "2"}
    assert text in loaded(node("n"), plain(size=size, each=template(meta={"labels": labels}))).why("j").details[0]


def test_a_template_with_a_node_name_may_not_fit():
    assert "kubelet fails pods" in loaded(node("n"), plain(size=2, each=template(nodeName="n"))).why("j").text()
    assert "Nothing waits" in loaded(node("n"), plain(each=template(nodeName="n"))).why("j").text()


def test_a_gate_that_outlasts_admission_is_not_called_normal():
    admitted = [{"type": "Admitted", "status": "True"}]
    workload = dumped(obj(KUEUE, "Workload", "w", owned_by("v1", "Pod", "j")), conditions=admitted)
    gated = pending(schedulingGates=[{"name": "kueue.x-k8s.io/admission"}])
    assert "although it has admitted" in loaded(node("n"), gated, workload).why("j").summary


ENDED = dumped(pod("p", meta=owned_by("batch/v1", "Job", "j"), nodeName="n"), phase="Failed")
TOO_LATE = [{"type": "Failed", "status": "True", "reason": "DeadlineExceeded"}]


@pytest.mark.parametrize(
    ("name", "manifests", "state", "text"),
    [
        ("p", [ENDED], "finished", "Its phase is Failed."),
        ("job/j", [ENDED], "finished", "All its pods in the input have ended."),
        ("job/j", [ENDED, dumped(plain(), failed=1)], "unknown", "may back off"),
        ("j", [dumped(plain(), conditions=TOO_LATE)], "finished", "Its status is Failed (DeadlineExceeded)."),
        ("j", [dumped(plain(managedBy="kueue.x-k8s.io/multikueue"), ready=0)], "unknown", "another cluster"),
        ("c", [dumped(obj("batch/v1", "CronJob", "c", spec={"suspend": True}))], "finished", "it is suspended"),
    ],
)
def test_a_job_without_pods_says_what_became_of_them(name, manifests, state, text):
    answer = loaded(node("n"), running(gpus=0), *manifests).why(name)
    assert (answer.state, text in answer.summary) == (state, True)


def test_a_pod_on_a_lost_node_is_not_plainly_running():
    lost = node("n", taints=[{"key": "node.kubernetes.io/unreachable", "effect": "NoExecute"}])
    assert "may not run" in loaded(lost, running()).why("x").text()


def test_a_gang_that_bypasses_the_given_volcano_configuration_says_so():
    roles = {"Worker": {"replicas": 1, "template": template()}}
    spec = {"tfReplicaSpecs": roles, "runPolicy": {"schedulingPolicy": {"minAvailable": 1}}}
    manifests = node("n"), obj("kubeflow.org/v1", "TFJob", "j", spec=spec)
    said = [
        "schedulerName: volcano" in str(loaded(*manifests, config=each).why("j").not_modelled)
        for each in (conf(), None)
    ]
    assert said == [True, False]


def test_run_does_not_miss_a_claim_that_the_dump_leaves_out(tmp_path):
    (path := tmp_path / "in.json").write_text(as_list([node("n"), pending(**MOUNT)]))
    result = CliRunner().invoke(main, ["run", "-f", str(path), "-o", "json"])
    assert (result.exit_code, "holds no pvc" in json.loads(result.stdout)["notModelled"][0]) == (0, True)


@pytest.mark.parametrize(("selector", "offered"), [({}, False), ({"kubernetes.io/os": "windows"}, True)])
def test_a_windows_node_is_only_for_pods_that_select_it(selector, offered):
    taints = [{"key": "os", "value": "windows", "effect": "NoSchedule"}]
    windows = node("n", labels={"kubernetes.io/os": "windows"}, taints=taints)
    assert ("add-toleration" in kinds(loaded(windows, plain(each=template(nodeSelector=selector))).why("j"))) == offered


def test_added_nodes_are_workers():
    control = node("a", labels={"node-role.kubernetes.io/control-plane": ""})
    assert "like n " in loaded(control, node("n"), plain(size=3)).why("j").remedies[0].text


@pytest.mark.parametrize(("succeeded", "start"), [(0, "its controller has not created its pods"), (1, "Nothing waits")])
def test_a_job_that_lacks_pods_without_an_event_says_so(succeeded, start):
    own = running(gpus=1, meta=owned_by("batch/v1", "Job", "j"))
    assert (
        loaded(node("n"), dumped(plain(size=2), active=1, succeeded=succeeded), own).why("j").summary.startswith(start)
    )


def test_a_paused_deployment_without_pods_is_gated():
    paused = dumped(app("Deployment", "d", paused=True), observedGeneration=1)
    assert loaded(node("n"), running(gpus=0), paused).why("d").brief.startswith("gated: it is paused")


def test_a_misspelt_local_queue_is_named():
    local = obj(KUEUE, "LocalQueue", "team", spec={"clusterQueue": "all"})
    labelled = plain()
    labelled["metadata"]["labels"] = {"kueue.x-k8s.io/queue-name": "taem"}
    summary = loaded(node("n"), local, labelled).why("j").summary
    assert summary == "Kueue has not admitted its job: its namespace has no LocalQueue taem, only team."


def test_free_gpus_that_no_allowed_node_holds_together_are_called_so():
    tainted = node("c", taints=[{"key": "reserved", "effect": "NoSchedule"}])
    busy = (pod(f"on-{name}", 4, nodeName=name) for name in "ab")
    answer = loaded(node("a"), node("b"), tainted, *busy, pod("p", 6)).why("p")
    assert "It may use 2 nodes, with 8 of 16 GPUs free, but at most 4 on one node." in answer.details
