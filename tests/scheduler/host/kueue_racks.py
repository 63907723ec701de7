"""Racks under Kueue's topology-aware scheduling, and the jobs that ask for them."""

import json

from tests.kueue_manifests import (
    BLOCK,
    GPU,
    HOST,
    RACK,
    asking,
    host,
    job,
    kueue,
    places,
    placing_flavor,
    priority_class,
    queue,
    queued,
    template,
    topology,
)
from tests.scheduler.host.engines import engine_with

TWO_RACKS = {"b-r1-1": 4, "b-r1-2": 4, "b-r2-1": 4, "b-r2-2": 4}
PACKED = {
    "slices": [
        {
            "domainCount": 2,
            "podCounts": {"universal": 1},
            "valuesPerLevel": [{"individual": {"prefix": "b-r1-", "roots": ["1", "2"]}}],
        }
    ]
}


def objects(nodes=TWO_RACKS, levels=(BLOCK, RACK, HOST), **spec):
    hosts = [host(name, gpus) for name, gpus in nodes.items()]
    return [*hosts, topology(levels), placing_flavor(), *queue("q", 100, **spec), *map(priority_class, (1, 2))]


def hall(*arguments, **keywords):
    return engine_with(objects(*arguments, **keywords))


def in_rack(name, pods, gpus=4, to="q", **options):
    return asking(job(name, to, pods, gpus, **options), required_topology=RACK)


def job_set(name, **roles):
    jobs = [
        {"name": role, "template": {"spec": {"parallelism": pods, "completions": pods, "template": pod}}}
        for role, (pods, pod) in roles.items()
    ]
    return queued("jobset.x-k8s.io/v1alpha2", "JobSet", name, "q", replicatedJobs=jobs)


def plain_pod(name, node, gpus):
    spec = {**template(gpus)["spec"], "nodeName": node}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def dumped(manifest, **metadata):
    name = manifest["metadata"]["name"]
    server = {"uid": f"uid-{name}", "resourceVersion": "1", "creationTimestamp": "2026-01-01T00:00:00Z"}
    return {**manifest, "metadata": {**manifest["metadata"], **server, **metadata}}


def running_job(assignment=PACKED):
    """The Workload, the Job and the pods of a job that runs in rack r1."""
    owner = [{"apiVersion": "batch/v1", "kind": "Job", "name": "old", "uid": "uid-old", "controller": True}]
    manifest = in_rack("old", 2)
    pod = manifest["spec"]["template"]
    pod_set = {"name": "main", "count": 2, "template": pod, "topologyRequest": {"required": RACK}}
    workload = dumped(kueue("Workload", "job-old", queueName="q", priority=1, podSets=[pod_set]), ownerReferences=owner)
    given = {"name": "main", "count": 2, "flavors": {GPU: "a"}, "topologyAssignment": {"levels": [HOST], **assignment}}
    workload["status"] = {"admission": {"clusterQueue": "q", "podSetAssignments": [given]}}
    pods = [
        dumped(
            {
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {**pod["metadata"], "name": f"old-{name}"},
                "spec": {**pod["spec"], "nodeName": name, "nodeSelector": {"pool": "a", HOST: name}},
                "status": {"phase": "Running"},
            },
            ownerReferences=owner,
        )
        for name in ("b-r1-1", "b-r1-2")
    ]
    return [workload, dumped(manifest), *pods]


def layered(pods, *layers, **request):
    constraints = json.dumps([{"topology": level, "size": size} for level, size in layers])
    return asking(job("j", "q", pods), slice_required_topology_constraints=constraints, **request)


def spread(engine, *objects):
    """The node of the pod called head, and the number of the other pods on each node."""
    places(engine, *objects)
    others = [node for key, node in engine.bindings.items() if "-head-" not in key]
    leader = next((node for key, node in engine.bindings.items() if "-head-" in key), None)
    return leader, {node: others.count(node) for node in others}
