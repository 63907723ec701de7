"""A driver's success completes a SparkApplication, and a submitter's success a RayJob."""

import pytest

from gangsched import make_node, to_manifest
from tests.scheduler.host.running import at, created, lasting, ran, started
from tests.scheduler.why.manifests import dumped, obj, owned_by, template
from tests.training_manifests import dumped_pod

NODE = to_manifest(make_node("n").capacity(cpu=32, memory="64Gi", gpu=8).obj())
EACH = template(1)


def spark(driver=None, **spec):
    roles = {"driver": {"cores": 1, **(driver or {})}, "executor": {"instances": 2}}
    return obj("sparkoperator.k8s.io/v1beta2", "SparkApplication", "j", spec={**roles, **spec})


def ray_job(**spec):
    workers = {"groupName": "g", "replicas": 2, "template": EACH}
    cluster = {"headGroupSpec": {"template": EACH}, "workerGroupSpecs": [workers]}
    return obj("ray.io/v1", "RayJob", "j", spec={"rayClusterSpec": cluster, **spec})


@pytest.mark.parametrize("name", ["j-driver", "main"])
def test_a_drivers_success_stops_its_executors(name):
    engine = ran(NODE, spark(None if name == "j-driver" else {"podName": name}))
    engine.finish("j-exec-1")
    assert engine.job_state("sparkapp/j") == "active"
    engine.finish(name)
    assert (engine.job_state("sparkapp/j"), created(engine)) == ("complete", [])


def test_an_application_that_always_restarts_does_not_complete():
    engine = ran(NODE, spark(restartPolicy={"type": "Always"}))
    engine.finish("j-driver")
    assert (engine.job_state("sparkapp/j"), created(engine)) == ("active", ["j-exec-1", "j-exec-2"])


def test_a_drivers_duration_ends_the_application():
    engine = started(NODE, spark(lasting(60)))
    assert [at(engine, second).job_state("sparkapp/j") for second in (59, 60)] == ["active", "complete"]
    assert (created(engine), [warning for warning in engine.warnings if "duration" in warning]) == ([], [])


@pytest.mark.parametrize(("shuts_down", "pods_left"), [(True, 0), (False, 3)])
def test_a_ray_cluster_goes_with_its_submitter_only_if_it_shuts_down(shuts_down, pods_left):
    engine = ran(NODE, ray_job(shutdownAfterJobFinishes=shuts_down))
    engine.finish("j-submitter")
    assert (engine.job_state("rayjob/j"), len(created(engine))) == ("complete", pods_left)


def test_a_heads_success_completes_no_ray_job():
    engine = ran(NODE, ray_job())
    engine.finish("j-head")
    assert engine.job_state("rayjob/j") == "active"


def test_a_ray_cluster_that_stays_replaces_its_lost_worker():
    engine = ran(NODE, ray_job())
    engine.finish("j-submitter")
    engine.evict(created(engine)[0])
    engine.run()
    assert (engine.job_state("rayjob/j"), len(engine.bindings)) == ("complete", 3)


def test_a_dumped_submitter_has_the_generated_name_of_its_job():
    of_ray_job = owned_by("ray.io/v1", "RayJob", "j")
    manifest = ray_job(shutdownAfterJobFinishes=True)
    cluster = obj("ray.io/v1", "RayCluster", "j-abcde", of_ray_job, spec=manifest["spec"]["rayClusterSpec"])
    job = obj("batch/v1", "Job", "j", of_ray_job, spec={"template": EACH})
    head = dumped_pod("j-abcde-head-x7k2p", EACH, owned_by("ray.io/v1", "RayCluster", "j-abcde"), {}, "n")
    submitter = dumped_pod("j-q4m9z", EACH, owned_by("batch/v1", "Job", "j"), {}, "n")
    engine = ran(
        NODE, dumped(manifest, jobDeploymentStatus="Running"), dumped(cluster), dumped(job, active=1), head, submitter
    )
    engine.finish("j-q4m9z")
    assert (engine.job_state("rayjob/j"), created(engine)) == ("complete", [])
