"""The training jobs in a checkpoint of 1.13.0 keep their pods, and then follow today's rules."""

from pathlib import Path

import pytest

from gangsched import Engine
from tests.scheduler.host.running import app, at, created, then, uids
from tests.scheduler.why.manifests import GPU, node, template, with_meta
from tests.training_manifests import EXCLUSIVE_JOBS, job_set, replicated


@pytest.fixture
def engine():
    return Engine.load(Path(__file__).parent / "stored" / "training-1.13.0.json.gz")


def pods_of(engine, job):
    return [name for name in created(engine) if name.startswith(job)]


def test_the_ttl_removes_the_pods_of_a_failed_job(engine):
    assert len(pods_of(at(engine, 3599), "failed")) == 2
    assert (pods_of(at(engine, 4000), "failed"), engine.job_state("pytorchjob/failed")) == ([], "failed")


def test_a_masters_success_ends_its_job(engine):
    engine.finish("running-master-0")
    assert (pods_of(engine, "running"), engine.job_state("pytorchjob/running")) == ([], "complete")


def test_an_exclusive_job_set_takes_a_new_label(engine):
    workers = replicated("w", 2, template(1), {"backoffLimit": 9})
    manifest = job_set(workers, name="exclusive", annotations=EXCLUSIVE_JOBS)
    before = uids(engine)
    assert uids(then(engine, with_meta(manifest, labels={"team": "x"}))) == before


def test_a_step_that_had_started_out_of_order_runs_on(engine):
    engine.evict(pods_of(engine, "ordered-w")[0])
    engine.run()
    assert sum("ordered" in key for key in engine.bindings) == 2
    assert sum("ordered" in key for key in then(engine, node("large", 16)).bindings) == 3


# --- workloads that 1.13.0 did not judge ------------------------------------------------------------------------------


@pytest.fixture
def unjudged():
    """The leading pods of mpi, tf and set have succeeded, and so has one worker of busy. The pod next needs 7 GPUs."""
    return Engine.load(Path(__file__).parent / "stored" / "unjudged-1.13.0.json.gz")


@pytest.mark.parametrize("job", ["mpijob/mpi", "tfjob/tf", "jobset/set"])
def test_a_job_whose_rule_of_success_was_met_frees_its_gpus(unjudged, job):
    for each in (unjudged.fork(), unjudged):
        each.run()
        assert (pods_of(each, job.partition("/")[2]), each.job_state(job)) == ([], "complete")
        assert "default/next" in each.bindings


def test_a_job_whose_leader_still_runs_goes_on(unjudged):
    unjudged.run()
    assert (pods_of(unjudged, "busy"), unjudged.job_state("tfjob/busy")) == (
        ["busy-chief-0", "busy-worker-1"],
        "active",
    )


def test_a_blocked_stateful_set_takes_its_new_template_when_that_is_applied_again(unjudged):
    """1.13.0 dropped a template that a pending pod blocked, so the file lacks it, and only warns of that."""
    assert any("delete that pod and apply the manifest again" in warning for warning in unjudged.warnings)
    smaller = template(2, nodeSelector={"kubernetes.io/hostname": "for-db"})
    then(unjudged, app("StatefulSet", "db", smaller, replicas=3), node("for-db", 12))
    pods = [pod for pod in unjudged.cluster.pods.values() if pod.name.startswith("db")]
    assert [(pod.node_name, pod.incoming.requested.get(GPU)) for pod in pods] == [("for-db", 2)] * 3
