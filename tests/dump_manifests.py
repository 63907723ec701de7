"""Short ways to write the objects of a dump, as an API server would list them."""

import copy

from tests.kueue_manifests import GPU, job, kueue, template


def at(minute, year=2026):
    return f"{year}-03-02T09:{minute:02d}:00Z"


def dumped(manifest, created=None, owner=None, **status):
    manifest = copy.deepcopy(manifest)
    meta = manifest["metadata"]
    meta |= {"uid": f"{manifest['kind']}-{meta['name']}", "resourceVersion": "1", "creationTimestamp": created or at(0)}
    if owner is not None:
        names = {"name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"], "controller": True}
        meta["ownerReferences"] = [{"apiVersion": owner["apiVersion"], "kind": owner["kind"], **names}]
    return {**manifest, "status": status} if status else manifest


def pod(name, created=None, owner=None, on="", **spec):
    spec = {**template()["spec"], "priority": 0, **({"nodeName": on} if on else {}), **spec}
    manifest = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
    status = {"phase": "Running", "startTime": created or at(0)} if on else {"phase": "Pending"}
    return dumped(manifest, created, owner, **status)


def condition(kind, status="True", since=None, **more):
    return {"type": kind, "status": status, "lastTransitionTime": since or at(0), **more}


def _workload(owner, pods, **status):
    pod_set = {"name": "main", "count": pods, "template": template()}
    manifest = kueue("Workload", f"job-{owner['metadata']['name']}", queueName="x", podSets=[pod_set])
    return dumped(manifest, owner["metadata"]["creationTimestamp"], owner, **status)


def admitted_job(name, pods, *conditions, on="n", **spec):
    """A Job in queue x, its Workload, and its pods of one GPU."""
    owner = dumped(job(name, "x", pods, **spec), active=pods)
    assignment = {"name": "main", "count": pods, "flavors": {GPU: "a"}, "resourceUsage": {GPU: str(pods)}}
    admission = {"clusterQueue": "x", "podSetAssignments": [assignment]}
    workload = _workload(owner, pods, admission=admission, conditions=[condition("Admitted"), *conditions])
    return [owner, workload, *(pod(f"{name}-{n}", None, owner, on, nodeSelector={"pool": "a"}) for n in range(pods))]


def pending_job(name, pods, created=None, **status):
    owner = dumped(job(name, "x", pods, suspend=True), created)
    return [owner, _workload(owner, pods, **status)]
