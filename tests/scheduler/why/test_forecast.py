"""Whose end a job may wait for, and when that is."""

import pytest

from tests.scheduler.why.manifests import (
    GPU,
    conf,
    dumped,
    job,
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
    JOBSET,
    holder,
    kinds,
    pending,
    remedies_of_train,
    running,
    running_in_queue,
    started,
    waiting,
)

# --- advice ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("kind", "ends"), [("Rollout", False), ("CloneSet", False), ("RayJob", True)])
def test_a_pod_that_always_restarts_ends_only_with_a_job(kind, ends):
    old = started(meta=owned_by("example.com/v1", kind, "x"), restartPolicy="Always")
    assert ("wait-for-jobs" in kinds(loaded(node("n"), old, waiting()).why("p"))) == ends


@pytest.mark.parametrize(("kind", "role"), [("SparkApplication", "driver"), ("PyTorchJob", "master")])
def test_a_job_that_waits_for_its_own_workers_is_not_waited_for(kind, role):
    owner = owned_by("example.com/v1", kind, "x")
    pods = started(meta={**owner, "labels": {"spark-role": role}}), waiting("worker", meta=owner)
    engine = loaded(node("n"), *pods, waiting())
    assert kinds(engine.why("p")) == ["add-nodes"]
    assert "It is not a gang" in engine.why("x").details[0]


def test_a_job_that_only_the_model_starts_is_named_and_not_waited_for():
    answer = loaded(node("n"), waiting("a"), waiting("b")).why("b")
    assert kinds(answer) == ["add-nodes"]
    assert answer.details == ("The figures count pods of pod/default/a that only the model has bound.",)


@pytest.mark.parametrize(("time", "seconds"), [("10:00:30", 30), ("09:00:00", None)])
def test_a_pod_that_outlasts_its_grace_period_has_no_known_end(time, seconds):
    answer = loaded(node("n"), started(meta={"deletionTimestamp": f"2026-03-01T{time}Z"}), waiting()).why("p")
    assert (answer.forecast.starts_in_seconds, "wait-for-jobs" in kinds(answer)) == (seconds, bool(seconds))
    assert ("finalizers" in answer.details[0]) == (not seconds)


def test_the_deadline_of_a_job_below_a_cron_job_or_a_job_set_counts():
    spec = job("x", 1, scheduling=None, activeDeadlineSeconds=600)["spec"]
    child = obj("batch/v1", "Job", "x", owned_by("batch/v1", "CronJob", "c"), spec=spec)
    dump = dumped(child, active=1, startTime="2026-03-01T10:00:00Z"), started(meta=owned_by("batch/v1", "Job", "x"))
    plain = [obj(JOBSET, "JobSet", "a", spec={"replicatedJobs": [{"name": "w", "template": {"spec": spec}}]})]
    for others in (dump, plain):
        assert loaded(node("n"), *others, pod("p")).why("p").forecast.starts_in_seconds == 600


@pytest.mark.parametrize(
    ("fields", "ends"),
    [({}, True), ({"restartPolicy": "Always"}, False), ({"meta": owned_by("apps/v1", "ReplicaSet", "web")}, False)],
)
def test_nobody_is_told_to_wait_for_a_service(fields, ends):
    assert ("wait-for-jobs" in remedies_of_train(node("n"), pod("old", nodeName="n", **fields), pod("train"))) == ends


@pytest.mark.quick(only=["kube"])
@pytest.mark.parametrize("policy", ["kube", "fifo", "strict-fifo", "easy"])
def test_the_place_in_the_queue_counts_the_jobs_that_were_tried(policy):
    engine = loaded(node("n"), running_in_queue(), *(job(name, 1) for name in "abc"), policy=policy)
    assert [engine.why(name).forecast.position for name in "abc"] == [1, 2, 3]


@pytest.mark.parametrize(("gpus", "reason"), [(9, "no running job"), (4, "its queue refuses it")])
def test_the_forecast_tells_a_full_queue_from_one_that_is_too_small(gpus, reason):
    manifests = node("n"), node("m"), queue("a", capability={GPU: gpus}), *holder("h", "a"), vcjob("j", 1, queue="a")
    assert loaded(*manifests, config=conf()).why("j").forecast.reason.startswith(reason)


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
