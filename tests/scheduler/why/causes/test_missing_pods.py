"""Jobs whose controller has not created all pods, or may not."""

import pytest

from tests.scheduler.why.manifests import (
    VOLCANO,
    dumped,
    job,
    loaded,
    node,
    obj,
    owned_by,
    pod,
    quota,
    template,
    vcjob,
)
from tests.scheduler.why.situations import (
    DNS,
    EARLY,
    app,
    event_of,
    failed_create,
    group,
    job_set,
    kinds,
    member,
    plain,
    running,
    started,
    torch,
    waiting,
)

ENDED = dumped(pod("p", meta=owned_by("batch/v1", "Job", "j"), nodeName="n"), phase="Failed")
TOO_LATE = [{"type": "Failed", "status": "True", "reason": "DeadlineExceeded"}]


def with_late_master(minimum):
    manifest = vcjob("j", 2, template(1), minAvailable=minimum)
    master = {"name": "master", "replicas": 1, "template": template(1), "dependsOn": {"name": ["worker"]}}
    manifest["spec"]["tasks"].append(master)
    return manifest


def test_a_master_whose_workers_are_not_created_does_not_start_alone():
    meta = {"annotations": {"scheduling.k8s.io/group-name": "g"}, "labels": {"replica-type": "master"}}
    gang = dumped(obj(VOLCANO, "PodGroup", "g", spec={"minMember": 2}), phase="Inqueue")
    answer = loaded(node("n"), gang, waiting(meta=meta, schedulerName="volcano")).why("g")
    assert (answer.cause, kinds(answer)) == ("quorum", [])


def test_a_job_whose_status_counts_no_pod_is_expanded():
    bounds = obj("v1", "LimitRange", "l", spec={"limits": [{"type": "Container", "max": {"cpu": "500m"}}]})
    manifests = node("n", 32), started(), dumped(job("j", scheduling=None), ready=0)
    assert [(each.job, each.cause) for each in loaded(*manifests, bounds).why()] == [("job/default/j", "invalid")]
    assert loaded(*manifests).why("j").summary.startswith("its controller has not created")


def test_a_full_cluster_is_not_blamed_for_pods_that_do_not_exist(ask):
    said = event_of("Job", "j", "FailedCreate", "no PriorityClass with name high was found")
    manifests = node("n"), started(), dumped(job("j", 1, scheduling=None), ready=0), said
    answer = loaded(*manifests).why("j")
    assert (answer.cause, answer.remedies, len(answer.reported)) == ("unknown", (), 1)
    assert "the next cause is capacity" in answer.details[1]
    assert "has not created its pods" in ask("whatif --add-nodes 1", *manifests)["waiting"][0]["summary"]


def test_an_admitted_group_without_pods_blames_the_controller():
    gang = obj(VOLCANO, "PodGroup", "g", owned_by("batch.volcano.sh/v1alpha1", "Job", "j"), spec={"minMember": 2})
    answer = loaded(node("n", 16), dumped(vcjob("j")), dumped(gang, phase="Inqueue")).why("j")
    assert (answer.cause, answer.pods) == ("unknown", 2)


def test_an_ordered_stateful_set_waits_for_a_pod_that_is_not_ready():
    labels = {"app": "s"}
    each = template(1, meta={"labels": labels}, restartPolicy="Always")
    spec = {"replicas": 3, "selector": {"matchLabels": labels}, "template": each}
    first = started("s-0", 1, meta=owned_by("apps/v1", "StatefulSet", "s"))
    answer = loaded(node("n"), dumped(obj("apps/v1", "StatefulSet", "s", spec=spec), replicas=1), first).why("s")
    assert answer.brief == "quorum: podManagementPolicy OrderedReady waits until s-0 is ready."


def test_the_followers_that_a_webhook_refuses_count():
    leader = waiting("s-w-0-0-x", meta=owned_by("batch/v1", "Job", "s-w-0"))
    answer = loaded(node("n"), *job_set(), leader, event_of("Job", "s-w-0", "FailedCreate", "denied")).why("jobset/s")
    assert (answer.pods, answer.remedies[0].count) == (3, 2)


def test_a_job_that_no_controller_has_handled_is_listed():
    old = dumped(vcjob("etl"))
    old["metadata"]["creationTimestamp"] = EARLY
    assert [(a.job, a.cause) for a in loaded(node("a"), DNS, old).why()] == [("job/default/etl", "not-started")]


@pytest.mark.parametrize(("minimum", "stuck"), [(3, True), (2, False)])
def test_a_minimum_that_counts_a_dependent_task_is_a_deadlock(minimum, stuck):
    text = loaded(node("n"), with_late_master(minimum)).why("j").text()
    assert ("never forms" in text, "It will be on" in text) == (stuck, not stuck)


def test_a_dumped_job_names_the_dependency_that_hides_a_pod():
    gang = group(2, minTaskMember={"worker": 1, "master": 1})
    answer = loaded(node("n"), dumped(with_late_master(2)), gang, member("a"), member("b")).why("j")
    assert answer.brief == "quorum: lacks 1 pod for the minimums of its tasks."
    assert "master is created only after" in answer.details[0]
    assert "dependsOn" in answer.not_modelled[0]


@pytest.mark.parametrize(
    ("workload", "name"),
    [
        (dumped(job("j", 3, template(1), scheduling=None), active=1), "j-abcde"),
        (dumped(vcjob("j", 3, template(1), minAvailable=1), running=1), "j-worker-0"),
        (dumped(torch(2, template(1)), replicaStatuses={"Master": {"active": 1}}), "j-master-0"),
    ],
)
def test_a_dumped_job_that_lacks_pods_is_partly_running_and_they_take_no_room(workload, name):
    own = running(name, 1, owned_by(workload["apiVersion"], workload["kind"], "j"))
    engine = loaded(node("n"), workload, own, pod("other", 7))
    answer = engine.why("j")
    assert (answer.state, answer.bound, answer.pods, answer.cause) == ("partly running", 1, 3, "unknown")
    assert answer.summary.startswith("its controller has not created its pods")
    engine.run()
    assert list(engine.bindings) == ["default/other"]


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


def test_a_remedy_sets_only_the_requests_that_a_quota_requires_and_the_pods_lack():
    rule = obj("v1", "ResourceQuota", "team", spec={"hard": {"requests.cpu": 9, "requests.memory": "9Gi"}})
    remedy = (
        loaded(
            node("n") | {"status": {"allocatable": {"cpu": 4, "memory": "4Gi", "pods": 9}}},
            rule,
            plain(each=template(0)),
        )
        .why("j")
        .remedies[0]
    )
    assert remedy.text.startswith("set requests.memory=128Mi in container main")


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


@pytest.mark.parametrize(("succeeded", "start"), [(0, "its controller has not created its pods"), (1, "Nothing waits")])
def test_a_job_that_lacks_pods_without_an_event_says_so(succeeded, start):
    own = running(gpus=1, meta=owned_by("batch/v1", "Job", "j"))
    assert (
        loaded(node("n"), dumped(plain(size=2), active=1, succeeded=succeeded), own).why("j").summary.startswith(start)
    )


def test_a_paused_deployment_without_pods_is_gated():
    paused = dumped(app("Deployment", "d", paused=True), observedGeneration=1)
    assert loaded(node("n"), running(gpus=0), paused).why("d").brief.startswith("gated: it is paused")


@pytest.mark.parametrize(
    "owners", [[], [dumped(job("j", 1, scheduling=None), active=1)]], ids=["pod alone", "with Job"]
)
def test_no_controller_or_cluster_is_blamed_for_a_pod_that_the_user_has_written(owners):
    meta = owned_by("batch/v1", "Job", "j")
    manifests = node("n"), *owners, dumped(pod("j-a", meta=meta, nodeName="n"), phase="Running"), pod("j-b", meta=meta)
    answer = loaded(*manifests).why("job/j")
    assert answer.cause == "capacity"
    assert answer.remedies[0].text.startswith("add 1 node")
    assert "not created" not in " ".join(answer.details)
    assert loaded(*manifests, node("more")).why("job/j").cause is None


def test_a_written_pod_stays_the_users_when_it_is_applied_again_or_replaced():
    meta = owned_by("batch/v1", "Job", "j")
    written = pod("j-b", meta=meta)
    engine = loaded(node("n"), node("m"), dumped(pod("j-a", meta=meta, nodeName="n"), phase="Running"), written)
    engine.apply(written)
    engine.run()
    engine.evict("pod/j-b")
    engine.delete("node/m")
    assert engine.why("job/j").cause == "capacity"
