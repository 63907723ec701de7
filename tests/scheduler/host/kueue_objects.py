"""Queues, and the kinds of jobs that Kueue admits, beyond those of ``tests.kueue_manifests``."""

from tests.kueue_manifests import kueue, queue, queued, template

DEFAULT_QUEUE = kueue("LocalQueue", "default", clusterQueue="x")
HIGH = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
PREEMPTS = {"preemption": {"withinClusterQueue": "LowerPriority"}}
RECLAIMS = {"cohortName": "c", "preemption": {"reclaimWithinCohort": "Any"}}


def unlabelled(manifest, **metadata):
    return {**manifest, "metadata": {"name": manifest["metadata"]["name"], **metadata}}


def with_spec(pod, **fields):
    return {**pod, "spec": {**pod["spec"], **fields}}


def pytorch(master, worker, workers=1, **spec):
    """The workers come first, as they may in a map."""
    roles = {"Worker": {"replicas": workers, "template": worker}, "Master": {"template": master}}
    return queued("kubeflow.org/v1", "PyTorchJob", "t", "x", pytorchReplicaSpecs=roles, **spec)


def group_pod(name, total=2, **spec):
    pod = queued("v1", "Pod", name, "x", **template()["spec"], **spec)
    pod["metadata"]["labels"]["kueue.x-k8s.io/pod-group-name"] = "g"
    pod["metadata"]["annotations"]["kueue.x-k8s.io/pod-group-total-count"] = str(total)
    return pod


def within(namespace, manifest):
    return {**manifest, "metadata": {**manifest["metadata"], "namespace": namespace}}


def local(name, cluster_queue, namespace="default"):
    return within(namespace, kueue("LocalQueue", name, clusterQueue=cluster_queue))


def with_pods(manifest, limits=None, **spec):
    pod = manifest["spec"]["template"]["spec"]
    pod["containers"][0]["resources"]["limits"] |= limits or {}
    pod |= spec
    return manifest


def covering(name, flavors, **spec):
    """A queue with one group of resources. ``flavors`` has the quota of each resource in each flavor."""
    listed = [
        {"name": each, "resources": [{"name": resource, "nominalQuota": n} for resource, n in quotas.items()]}
        for each, quotas in flavors.items()
    ]
    return queue(name, 0, resourceGroups=[{"flavors": listed}], **spec)
