"""A workload of any kind keeps its identity through apply, delete, finish, fork and save."""

import json
import random

import pytest

from gangsched import Engine, InputError, replay_trace
from gangsched.manifests.kinds import WORKLOAD_KINDS
from gangsched.manifests.workloads.kubeflow import JOBS
from gangsched_framework.testing import make_node


def template(cpu, **more):
    containers = [{"name": "node", "image": "app", "resources": {"requests": {"cpu": cpu}}}]
    return {"metadata": {"labels": {"app": "x"}}, "spec": {"containers": containers, **more}}


def workload(api, kind, pods, cpu=1):
    """A workload named x with that many pods."""
    served, batch = template(cpu), template(cpu, restartPolicy="Never")
    workers = {"groupName": "w", "replicas": pods - 1, "template": served}
    ray = {"headGroupSpec": {"template": served}, "workerGroupSpecs": [workers]}
    spec = {
        "ReplicationController": {"replicas": pods, "selector": {"app": "x"}, "template": served},
        "Job": {"parallelism": pods, "template": batch, "scheduling": {"schedulingPolicy": {"gang": {}}}},
        "JobSet": {"replicatedJobs": [{"name": "w", "replicas": pods, "template": {"spec": {"template": batch}}}]},
        "LeaderWorkerSet": {"replicas": pods, "leaderWorkerTemplate": {"workerTemplate": served}},
        "TrainJob": {"runtimeRef": {"name": "torch"}, "trainer": {"numNodes": pods}},
        "RayCluster": ray,
        "RayJob": {"rayClusterSpec": ray, "submissionMode": "HTTPMode"},
        "RayService": {"rayClusterConfig": ray},
        "SparkApplication": {"driver": {"cores": cpu}, "executor": {"instances": pods - 1}},
        **{name: {field: {"Worker": {"replicas": pods, "template": batch}}} for name, (field, _) in JOBS.items()},
    }.get(kind, {"replicas": pods, "selector": {"matchLabels": {"app": "x"}}, "template": served})
    if "volcano" in api:
        spec = {"tasks": [{"name": "w", "replicas": pods, "template": batch}]}
    return {"apiVersion": api, "kind": kind, "metadata": {"name": "x"}, "spec": spec}


def cluster(*sources, cpu=64):
    job = {
        "metadata": {"labels": {"trainer.kubeflow.org/trainjob-ancestor-step": "trainer"}},
        "spec": {"template": template(1)},
    }
    spec = {"mlPolicy": {"numNodes": 1}, "template": {"spec": {"replicatedJobs": [{"name": "node", "template": job}]}}}
    runtime = {"apiVersion": "trainer.kubeflow.org/v1alpha1", "kind": "ClusterTrainingRuntime", "spec": spec}
    engine = Engine(operator_gangs="always")
    engine.apply(
        make_node("n").capacity(cpu=cpu, memory="1Ti", pods=110).obj(), {**runtime, "metadata": {"name": "torch"}}
    )
    engine.apply(*sources)
    engine.run()
    return engine


def objects(engine):
    return {**engine.cluster.pods, **engine.cluster.groups}


def uids(engine):
    return {pod.uid for pod in engine.cluster.pods.values()}


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("api, kind", sorted(WORKLOAD_KINDS))
def test_applying_twice_equals_once_and_deleting_leaves_nothing(api, kind, seed, tmp_path):
    dice, engine = random.Random(f"{api} {kind} {seed}"), cluster()
    for _ in range(4):
        before, size = uids(engine), dice.randint(1, 5)
        manifest = workload(api, kind, size)
        engine.apply(*[workload(api, kind, dice.randint(1, 5))] * dice.randint(0, 1), manifest)
        engine.run()
        assert len(engine.bindings) == len(engine.cluster.pods) == size
        assert len(before & uids(engine)) == min(len(before), size)
        engine.save(tmp_path / "saved")
        engine = Engine.load(tmp_path / "saved") if dice.random() < 0.5 else engine.fork()
        once = objects(engine)
        engine.apply(manifest)
        assert objects(engine) == once
    engine.delete(dice.choice([manifest, "x", f"{kind}/x", *engine.cluster.jobs, {**manifest, "spec": None}]))
    assert (objects(engine), engine.bindings, engine.cluster.workloads) == ({}, {}, {})
    assert engine.core.world.selector_owners == {}
    engine.core._check()


@pytest.mark.parametrize(
    "kind, cpus", [("Deployment", [2, 2, 2]), ("StatefulSet", [2, 2, 2]), ("ReplicaSet", [1, 1, 2])]
)
def test_a_new_template_reaches_the_pods_that_its_controller_would_create(kind, cpus):
    engine = cluster(workload("apps/v1", kind, 2))
    engine.apply(workload("apps/v1", kind, 3, cpu=2))
    engine.run()
    assert [pod.incoming.requested.milli_cpu // 1000 for pod in engine.cluster.pods.values()] == cpus
    assert any("only new pods" in warning for warning in engine.warnings) == (kind == "ReplicaSet")


def test_a_refused_update_applies_nothing():
    engine = cluster(workload("batch/v1", "Job", 2))
    before = objects(engine)
    with pytest.raises(InputError, match="Job/default/x: its pod template cannot change"):
        engine.apply(make_node("m").obj(), workload("batch/v1", "Job", 1, cpu=2))
    assert (objects(engine), list(engine.cluster.nodes)) == (before, ["n"])


def test_scaling_down_removes_pending_pods_first():
    engine = cluster(cpu=1)
    engine.host.bind_call = lambda bind: "refused" if bind.pod.endswith("0") else None
    engine.apply(workload("apps/v1", "ReplicaSet", 3))
    engine.run()
    engine.apply(workload("apps/v1", "ReplicaSet", 1))
    assert list(engine.cluster.pods) == list(engine.bindings) == ["default/x-00001"]


def test_a_job_replaces_a_deleted_pod_but_not_a_finished_one():
    engine = cluster(job := workload("batch/v1", "Job", 3))
    engine.finish("x-00000")
    engine.delete("pod/x-00001")
    engine.apply(job)
    assert list(engine.cluster.pods) == ["default/x-00002", "default/x-00003"]
    engine.finish("job/x")
    engine.apply(job)
    assert objects(engine) == {}
    engine.delete(job)
    engine.apply(job)
    assert len(engine.cluster.pods) == 3


def test_workloads_of_one_name_keep_their_own_pods():
    engine = cluster(workload("batch/v1", "Job", 2), replicas := workload("apps/v1", "ReplicaSet", 3))
    engine.delete("job/x")
    engine.apply(replicas)
    assert list(engine.cluster.pods) == ["default/x-00002", "default/x-00003", "default/x-00004"]


def test_a_checkpoint_without_workloads_still_knows_whose_pods_it_holds(tmp_path, monkeypatch):
    engine = cluster(job := workload("batch/v1", "Job", 2))
    monkeypatch.setattr(engine.api_server.workloads, "export_state", lambda: None)
    engine.save(tmp_path / "saved")
    loaded = Engine.load(tmp_path / "saved")
    loaded.apply(job)
    assert uids(loaded) == uids(engine)


def test_a_trace_says_that_it_does_not_scale_a_workload_down(tmp_path):
    events = [{"t": t, verb: workload("apps/v1", "StatefulSet", 3 - t)} for t, verb in enumerate(["add", "update"])]
    (tmp_path / "t.jsonl").write_text(
        "\n".join(
            map(json.dumps, [{"gangsched_trace": 1, "name": "two pods", "start": "2026-01-01T00:00:00Z"}, *events])
        )
    )
    notes = []
    replay_trace(tmp_path / "t.jsonl", "1x8gpu", on_note=notes.append)
    assert sum("its earlier pods stay" in note for note in notes) == 1
