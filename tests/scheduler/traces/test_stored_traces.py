"""Traces that gangsched 0.1.0 replayed keep opening. The expected pods are those that it bound."""

import json

import pytest

from gangsched.manifests import Decoder, InputError
from gangsched.replay.run import replay_trace

SPEC = {"containers": [{"name": "c", "image": "x"}]}
TEMPLATE = {"spec": {**SPEC, "restartPolicy": "OnFailure"}}
KUEUE = {"kueue.x-k8s.io/queue-name": "q"}
BAD_CLAIM = {"spec": {"accessModes": ["RWO"]}}


def manifest(api, kind, spec, name="a", **meta):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, **meta}, "spec": spec}


def pod(name="a", spec=SPEC, **meta):
    return manifest("v1", "Pod", spec, name, **meta)


def job(labels=None, **spec):
    return manifest("batch/v1", "Job", {"template": TEMPLATE, **spec}, labels=labels)


def job_set(inner=(), labels=None, **spec):
    jobs = [{"name": "w", "template": {"spec": {"template": TEMPLATE, **dict(inner)}}}]
    return manifest("jobset.x-k8s.io/v1alpha2", "JobSet", {"replicatedJobs": jobs, **spec}, labels=labels)


def leader_worker_set(**fields):
    spec = {"leaderWorkerTemplate": {"size": 2, "workerTemplate": {"spec": SPEC}, **fields}}
    return manifest("leaderworkerset.x-k8s.io/v1", "LeaderWorkerSet", spec)


def stateful_set(**spec):
    template = {"metadata": {"labels": {"a": "b"}}, "spec": SPEC}
    return manifest("apps/v1", "StatefulSet", {"selector": {"matchLabels": {"a": "b"}}, "template": template, **spec})


def pytorch(replicas=1):
    roles = {
        "Worker": {"replicas": replicas, "template": {"spec": {"containers": [{"name": "pytorch", "image": "x"}]}}}
    }
    return manifest("kubeflow.org/v1", "PyTorchJob", {"pytorchReplicaSpecs": roles})


def add(body):
    return {"add": body}


def delete(kind, name="a"):
    return {"delete": {"kind": kind, "name": name}}


CLAIM = manifest("v1", "PersistentVolumeClaim", {})
GROUP = manifest("scheduling.k8s.io/v1beta1", "PodGroup", {"schedulingPolicy": {"basic": {}}})
COSCHEDULING = manifest("scheduling.x-k8s.io/v1alpha1", "PodGroup", {"minMember": 5})
MEMBER = pod(spec={**SPEC, "schedulingGroup": {"podGroupName": "a"}})
SHORT_GANG = job(parallelism=2, scheduling={"schedulingPolicy": {"gang": {"minCount": 3}}})

INVALID = {
    "negative limit": (job(backoffLimit=-1), "a-00000"),
    "not indexed": (job(backoffLimitPerIndex=1), "a-00000"),
    "failed indexes": (job(completionMode="Indexed", completions=1, maxFailedIndexes=1), "a-0-00000"),
    "manual selector": (job(manualSelector=True), "a-00000"),
    "failure policy": (job(podFailurePolicy={"rules": []}), "a-00000"),
    "minimum": (SHORT_GANG, ""),
    "suspended set": (job_set({"parallelism": -1}, KUEUE, suspend=True), ""),
    "job of a set": (job_set({"backoffLimit": -1}), "a-w-0-0-00000"),
    "sequence": (job_set(scheduling={}, startupPolicy={"startupPolicyOrder": "InOrder"}), "a-w-0-0-00000"),
    "scheduling": (job_set(scheduling="gang"), "a-w-0-0-00000"),
    "subgroups": (leader_worker_set(subGroupPolicy={"subGroupSize": 3}), "a-0 a-0-1"),
    "worker claims": (leader_worker_set(volumeClaimTemplates=[BAD_CLAIM]), "a-0 a-0-1"),
    "stateful claims": (stateful_set(volumeClaimTemplates=[BAD_CLAIM]), "a-0"),
    # The nodes come from a shape, so the claim's volume is assumed to be provided.
    "ephemeral": (pod(spec={**SPEC, "volumes": [{"name": "v", "ephemeral": {"volumeClaimTemplate": BAD_CLAIM}}]}), "a"),
    "status": (manifest("scheduling.volcano.sh/v1beta1", "PodGroup", {}) | {"status": "Running"}, ""),
    "claim": (CLAIM | BAD_CLAIM, ""),
    "version": (manifest("storage.k8s.io/v1alpha1", "CSIStorageCapacity", {}), ""),
    "operator": (pytorch(-1), ""),
    "runtime": (manifest("trainer.kubeflow.org/v1alpha1", "TrainingRuntime", 3), ""),
    "list": ({"apiVersion": "v1", "kind": "List", "items": [job(), CLAIM | BAD_CLAIM, pod()]}, "a a-00000"),
}
TRACES = {
    **{name: ([add(body)], bound) for name, (body, bound) in INVALID.items()},
    "gang completed": ([add(SHORT_GANG), add(MEMBER)], "a a-00000 a-00001"),
    "added twice": ([add(CLAIM), add(CLAIM), delete("PersistentVolumeClaim")], ""),
    "never added": ([{"update": CLAIM}, delete("PersistentVolumeClaim")], ""),
    "skipped, deleted": ([add(pytorch(-1)), delete("PyTorchJob")], ""),
    "own pods after": ([add(pytorch()), add(pod("a-worker-0")), delete("PyTorchJob")], "a-worker-0"),
    "own pods before": ([add(pod("a-worker-0")), add(pytorch()), delete("PyTorchJob")], "a-worker-0"),
    "own group after": ([add(COSCHEDULING), add(GROUP), add(MEMBER)], "a"),
    "both deleted": ([add(COSCHEDULING), add(GROUP), delete("PodGroup"), delete("PodGroup")], ""),
    "own pod kept": ([add(pod("a-worker-0")), {"update": pytorch()}], "a-worker-0"),
    "suspended job": ([{"update": job(KUEUE, suspend=True)}], ""),
    "suspended in a set": ([{"update": job_set({"suspend": True})}], ""),
    "own group before": ([add(GROUP), add(COSCHEDULING), add(MEMBER)], "a"),
    "group of a set": ([add(job_set(scheduling={})), add(GROUP)], "a-w-0-0-00000"),
    "new label": ([add(pod()), {"update": pod(labels={"scheduling.x-k8s.io/pod-group": "g"})}], "a"),
    "time limit": ([add(pod(annotations={"gangsched.dev/time-limit": "soon"}))], "a"),
}


def written(path, events, **header):
    lines = [{"gangsched_trace": 1, **header}, *({"t": 0, **event} for event in events)]
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
    return path


@pytest.mark.parametrize("name", TRACES)
def test_a_stored_trace_warns_and_binds_the_same_pods(name, tmp_path, capsys):
    events, bound = TRACES[name]
    replay = replay_trace(written(tmp_path / "t.jsonl", events), "1x8gpu", check=True)
    assert sorted(replay.bindings) == [f"default/{each}" for each in bound.split()]
    assert any(line.startswith("warning: ") and line.endswith(")") for line in capsys.readouterr().err.splitlines())


@pytest.mark.parametrize("name", INVALID)
def test_outside_a_trace_the_manifest_is_refused(name):
    with pytest.raises(InputError):
        Decoder().decode(INVALID[name][0])


def test_what_was_always_refused_still_is(tmp_path):
    with pytest.raises(InputError, match=r":2: Job/a: add\.spec\.completionMode"):
        replay_trace(written(tmp_path / "t.jsonl", [add(job(backoffLimit=-1, completionMode="All"))]), "1x8gpu")


def test_deleting_an_operators_job_deletes_only_the_pods_it_created(tmp_path):
    events = [add(pytorch(2)), add(pod("a-worker-1")), delete("PyTorchJob")]
    assert list(replay_trace(written(tmp_path / "t.jsonl", events), "1x8gpu").bindings) == ["default/a-worker-1"]


def test_a_philly_table_reads_a_queue_that_became_a_float_like_any_table(tmp_path):
    path = tmp_path / "t.csv"
    path.write_text("submit_s,duration_s,num_gpus,vc\n40000,1.234,1,1.0\n41000,5,1,1\n")
    assert [row["queue"] for row in replay_trace(path, "1x8gpu").jobs] == ["1", "1"]


@pytest.mark.quick(only=["None", "volcano"])
@pytest.mark.parametrize("policy", [None, "fifo", "easy", "volcano"])
def test_a_recording_schedules_the_pods_of_every_scheduler(policy, tmp_path):
    names = ("default-scheduler", "other", "volcano")
    events = [add(pod(name, {**SPEC, "schedulerName": name})) for name in names]
    replay = replay_trace(written(tmp_path / "t.jsonl", events, recorded=True), "1x8gpu", policy=policy)
    assert sorted(replay.bindings) == [f"default/{name}" for name in names]
