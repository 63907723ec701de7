"""Where ``whatif`` updates a workload, its pod counts are those of a fork that applies the same manifest and runs."""

from random import Random

import pytest

from gangsched import Engine
from gangsched.why.state.cluster import Cluster
from tests import kueue_manifests as kueue
from tests.budget import seeds
from tests.grove_manifests import clique, clique_set, group
from tests.properties.any_job import PRIORITIES, WORKLOADS, AnyJob
from tests.scheduler.why.manifests import GPU, job, node, priority_class, queue, template, with_meta

KINDS = [*WORKLOADS, "gang Job", "tree"]
NEVER_SCALED, KEEP_THEIR_COUNT = ("JobSet", "TrainJob", "SparkApplication"), ("RayJob", "RayService")
"""An engine scales these kinds, but a cluster and ``whatif`` do not."""
SETTINGS = ["kube", "volcano", "kueue"]
EFFECTS = ("starts", "evicted", "spared", "displaced", "waiting", "deleted")


def manifests(kind, setting, size, name="subject", gpus=1):
    scheduler = "volcano" if setting == "volcano" else "default-scheduler"
    if kind == "gang Job":
        objects = [job(name, size, template(gpus, schedulerName=scheduler), completionMode="Indexed")]
    elif kind == "tree":
        objects = [clique_set(clique("work", 2, gpus), groups=[group("unit", ["work"], size - 1)], scheduler=scheduler)]
    else:
        objects = AnyJob(kind, scheduler, name=name, size=size, gpus=gpus).objects()
    if kind == "Job":  # only an Indexed Job may change its completions
        objects[-1]["spec"]["completions"] = 9
    if kind == "LeaderWorkerSet":  # it scales by groups
        objects[-1]["spec"]["replicas"] = size - 1
        objects[-1]["spec"]["leaderWorkerTemplate"]["size"] = 2
    if setting == "kueue":
        objects[-1] = with_meta(objects[-1], labels={"kueue.x-k8s.io/queue-name": "x"})
    return objects


def cluster(setting, gpus):
    engine = Engine(policy="volcano" if setting == "volcano" else "kube", operator_gangs="always", on_warning=len)
    labels = {"pool": "a"}
    engine.apply([priority_class(*each) for each in PRIORITIES.items()], queue("first"))
    for name in ("a", "b"):
        manifest = node(name, gpus, labels)
        manifest["status"]["allocatable"]["memory"] = "64Gi"
        engine.apply(manifest)
    if setting == "kueue":
        quotas = {GPU: 2 * gpus, "cpu": 64, "memory": "128Gi"}
        flavor = {"name": "a", "resources": [{"name": name, "nominalQuota": each} for name, each in quotas.items()]}
        covered = [{"coveredResources": list(quotas), "flavors": [flavor]}]
        engine.apply(kueue.flavor(), kueue.queue("x", 0, resourceGroups=covered))
    return engine


def bound_by_job(engine):
    jobs = Cluster(engine).jobs.by_name
    counts = {name: sum(bool(pod.node_name) for pod in each.pods) for name, each in jobs.items()}
    return {name: count for name, count in counts.items() if count}


@pytest.mark.quick(only=["ReplicaSet-volcano-0"])
@pytest.mark.parametrize("seed", seeds(1, 20))
@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize("kind", KINDS)
def test_an_update_in_whatif_gives_the_pod_counts_of_apply(kind, setting, seed):
    draw = Random(f"{kind} {setting} {seed}")
    size = draw.randint(3, 4)
    engine = cluster(setting, gpus=draw.randint(2, 4))
    engine.apply(manifests(kind, setting, size))
    engine.run_until("1m")
    assert bound_by_job(engine)
    # A rival that waits would take the room of a workload that is submitted again.
    engine.apply(manifests("Job", setting, size=draw.randint(2, 5), name="rival", gpus=draw.randint(1, 2)))
    engine.run_until("2m")
    is_service = kind == "tree" or (kind in WORKLOADS and WORKLOADS[kind].is_service)
    for new_size in (size - 1, size, size + draw.randint(1, 3)):
        change = manifests(kind, setting, new_size)
        answer = engine.whatif(add=change).document()
        is_submitted_again = any("submitted again" in line for line in answer["notModelled"])
        assert is_submitted_again == (not is_service if new_size == size else kind in NEVER_SCALED)
        if is_submitted_again:
            continue
        fork = engine.fork()
        if kind not in KEEP_THEIR_COUNT:
            fork.apply(change)
        fork.run()
        foretold = bound_by_job(engine) | {row["job"]: row["bound"] for key in EFFECTS for row in answer[key]}
        assert {name: count for name, count in foretold.items() if count} == bound_by_job(fork)
