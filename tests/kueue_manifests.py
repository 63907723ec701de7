"""Short ways to write Kueue's objects and the Jobs that use them, and to run them."""

from collections import Counter

from gangsched import Engine

GPU = "nvidia.com/gpu"
API = "kueue.x-k8s.io/v1beta2"


def kueue(kind, name, **spec):
    return {"apiVersion": API, "kind": kind, "metadata": {"name": name}, "spec": spec}


def configuration(**fields):
    return {"apiVersion": f"config.{API}", "kind": "Configuration", **fields}


def node(name="n", gpus=64, pool="a"):
    status = {"allocatable": {"cpu": "256", "memory": "1Ti", "pods": "500", GPU: str(gpus)}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {"pool": pool}}, "status": status}


def flavor(name="a"):
    return kueue("ResourceFlavor", name, nodeLabels={"pool": name})


def groups(quotas, **limits):
    flavors = [{"name": name, "resources": [{"name": GPU, "nominalQuota": n, **limits}]} for name, n in quotas.items()]
    return [{"coveredResources": [GPU], "flavors": flavors}]


def queue(name, quotas, limits=None, **spec):
    """A ClusterQueue and its LocalQueue. ``quotas`` is the GPUs of flavor a, or those of each flavor."""
    by_flavor = quotas if isinstance(quotas, dict) else {"a": quotas}
    spec = {"namespaceSelector": {}, "resourceGroups": groups(by_flavor, **limits or {}), **spec}
    return [kueue("ClusterQueue", name, **spec), kueue("LocalQueue", name, clusterQueue=name)]


def priority_class(value):
    return {"apiVersion": API, "kind": "WorkloadPriorityClass", "metadata": {"name": f"p{value}"}, "value": value}


def template(gpus=1, seconds=None):
    container = {"name": "main", "image": "train", "resources": {"limits": {GPU: gpus}}}
    annotations = {} if seconds is None else {"gangsched.dev/duration": f"{seconds}s"}
    return {"metadata": {"annotations": annotations}, "spec": {"restartPolicy": "Never", "containers": [container]}}


def queued(api, kind, name, to, **spec):
    metadata = {"name": name, "labels": {"kueue.x-k8s.io/queue-name": to}, "annotations": {}}
    return {"apiVersion": api, "kind": kind, "metadata": metadata, "spec": spec}


def job(name, to, pods=1, gpus=1, *, priority=None, minimum=None, seconds=None, **spec):
    spec = {"parallelism": pods, "completions": pods, "template": template(gpus, seconds), **spec}
    manifest = queued("batch/v1", "Job", name, to, **spec)
    if priority is not None:
        manifest["metadata"]["labels"]["kueue.x-k8s.io/priority-class"] = f"p{priority}"
    if minimum is not None:
        manifest["metadata"]["annotations"]["kueue.x-k8s.io/job-min-parallelism"] = str(minimum)
    return manifest


def after(engine, *objects):
    """The bound pods of each job, once the objects are applied."""
    engine.apply(*objects)
    engine.run_ready()
    return Counter(pod.workload[1] for view in engine.cluster.nodes.values() for pod in view.pods)


def cluster(*objects, gpus=64, **options):
    engine = Engine(**options)
    engine.apply(node(gpus=gpus), flavor(), *objects)
    return engine


# --- topology ---------------------------------------------------------------------------------------------------------

BLOCK, RACK, HOST = "example.com/block", "example.com/rack", "kubernetes.io/hostname"


def host(name, gpus=4, pool="a", **spec):
    """A node whose name is block-rack-host."""
    manifest, (block, rack, _) = node(name, gpus, pool), name.split("-")
    manifest["metadata"]["labels"] |= {BLOCK: block, RACK: rack, HOST: name}
    return {**manifest, "spec": spec}


def topology(levels=(BLOCK, RACK, HOST)):
    return kueue("Topology", "hall", levels=[{"nodeLabel": label} for label in levels])


def placing_flavor(name="a"):
    return kueue("ResourceFlavor", name, nodeLabels={"pool": name}, topologyName="hall")


def asking(manifest, **annotations):
    """The Job or pod template with topology annotations, such as ``required_topology=RACK``."""
    metadata = manifest["spec"].get("template", manifest)["metadata"]
    for name, value in annotations.items():
        metadata["annotations"][f"kueue.x-k8s.io/podset-{name.replace('_', '-')}"] = str(value)
    return manifest


def places(engine, *objects):
    """The sorted nodes of each job's bound pods, once the objects are applied."""
    engine.apply(*objects)
    engine.run_until(engine.now + 20 * 10**9)
    found = {}
    for view in engine.cluster.nodes.values():
        for pod in view.pods:
            found.setdefault(pod.workload[1] if pod.workload else pod.name, []).append(view.name)
    return {name: sorted(nodes) for name, nodes in found.items()}
