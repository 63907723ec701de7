"""A training job without a gang is one row of a replay, which starts and ends when the job does."""

import pytest

from gangsched import replay_trace
from tests.scheduler.host.running import lasting
from tests.scheduler.why.manifests import node, template
from tests.training_manifests import job_set, kubeflow, replicated, role, train_job

TIMED = template(8, meta=lasting(1000))
ELASTIC = {"elasticPolicy": {"minReplicas": 2, "maxReplicas": 4}}


def workers(count, spec=None):
    return kubeflow("PyTorchJob", {"Worker": role(count, TIMED, restartPolicy="OnFailure")}, spec=spec)


def row_of(manifests, nodes, *later, gangs="never"):
    added = [*(node(f"n{index}") for index in range(nodes)), *manifests]
    events = [{"gangsched_trace": 1}, {"t": 0, "add": added}, *later]
    (row,) = replay_trace(events, policy="fifo", operator_gangs=gangs, quiet=True).whole_jobs
    return row


def story(row):
    return row["placed"], row["queued"], row["finished"], row["outcome"]


@pytest.mark.parametrize("gangs", ["never", "always"])
@pytest.mark.parametrize(
    ("kind", "timed", "staying"),
    [("PyTorchJob", "Master", "Worker"), ("TFJob", "Worker", "PS"), ("MPIJob", "Launcher", "Worker")],
)
def test_it_succeeds_although_some_of_its_pods_stay(kind, timed, staying, gangs):
    job = kubeflow(kind, {timed: role(1, TIMED), staying: role(2, template(8))})
    assert story(row_of([job], 3, gangs=gangs)) == (0, 0, 1000, "succeeded")


def test_an_elastic_job_succeeds_without_the_pod_that_it_has_lost():
    row = row_of([workers(4, ELASTIC)], 4, {"t": 60, "delete": "node/n1"})
    # The pod stops working at 60, and the other three do the remaining 940 seconds of four.
    assert story(row) == (0, 0, pytest.approx(60 + 940 * 4 / 3), "succeeded")


def test_an_elastic_job_succeeds_after_a_scale_down():
    row = row_of([workers(4, ELASTIC)], 4, {"t": 500, "update": workers(2, ELASTIC)})
    assert story(row) == (0, 0, 1000, "succeeded")


@pytest.mark.parametrize("gangs", ["never", "always"])
def test_a_pod_that_is_lost_before_the_start_does_not_count_towards_it(gangs):
    later = [{"t": 100, "delete": "node/n1"}, {"t": 200, "add": node("m1")}, {"t": 500, "add": node("m2")}]
    assert story(row_of([workers(3)], 2, *later, gangs=gangs)) == (500, 500, 1500, "succeeded")


def test_a_job_whose_pods_never_ran_together_is_not_placed():
    row = row_of([workers(3)], 2, {"t": 100, "delete": "node/n1"}, {"t": 200, "add": node("m1")})
    assert story(row) == (None, 200, None, "queued")
    assert row["why"]


@pytest.mark.parametrize("gangs", ["never", "always"])
def test_it_starts_at_the_edit_that_lets_it_fit(gangs):
    row = row_of([workers(3)], 2, {"t": 500, "update": workers(2)}, gangs=gangs)
    assert (*story(row), row["minimum"]) == (500, 500, 1500, "succeeded", 2)


@pytest.mark.parametrize("gangs", ["never", "always"])
def test_it_waits_for_the_pods_that_an_edit_adds(gangs):
    later = [{"t": 100, "update": workers(3)}, {"t": 200, "add": node("m1")}, {"t": 500, "add": node("m2")}]
    row = row_of([workers(2)], 1, *later, gangs=gangs)
    assert (*story(row), row["minimum"]) == (500, 500, 1500, "succeeded", 3)


def test_a_train_job_starts_with_its_last_pod():
    manifests = train_job(job_set(replicated("train", 2, TIMED)), "j")
    assert story(row_of(manifests, 1, {"t": 500, "add": node("m1")})) == (500, 500, 1500, "succeeded")


def test_a_deleted_job_has_not_succeeded():
    row = row_of([workers(2)], 2, {"t": 500, "delete": "pytorchjob/j"})
    assert story(row) == (0, 0, None, "deleted")
