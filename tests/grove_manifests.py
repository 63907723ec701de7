"""Builders of the manifests of Grove and Dynamo, and of the nodes that they run on."""

from gangsched import Engine

KAI, RACK, BLOCK = "kai-scheduler", "example.com/rack", "example.com/block"
BINDING = {
    "apiVersion": "grove.io/v1alpha1",
    "kind": "ClusterTopologyBinding",
    "metadata": {"name": "site"},
    "spec": {"levels": [{"domain": "block", "key": BLOCK}, {"domain": "rack", "key": RACK}]},
}


def nodes(*racks):
    """Nodes of 8 GPUs in one block. Each argument is the size of a rack, and the racks are a, b and so on."""
    has = {"cpu": 64, "nvidia.com/gpu": 8, "pods": 110}
    return [
        {"apiVersion": "v1", "kind": "Node", "status": {"allocatable": has}}
        | {"metadata": {"name": f"{rack}{index}", "labels": {RACK: rack, BLOCK: "x"}}}
        for rack, size in zip("abcdef", racks, strict=False)
        for index in range(size)
    ]


def priority_class(name, value):
    return {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": value}


def queue(name):
    return {"apiVersion": "scheduling.volcano.sh/v1beta1", "kind": "Queue", "metadata": {"name": name}, "spec": {}}


def pod_spec(gpus, **fields):
    resources = {"limits": {"nvidia.com/gpu": gpus}} if gpus else {}
    return {"containers": [{"name": "main", "image": "serve", "resources": resources}], **fields}


def pod(name, gpus, **fields):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": pod_spec(gpus, **fields)}


def within(level):
    return {"topologyConstraint": {"topologyName": "site", "pack": {"required": level}}} if level else {}


def clique(name, replicas=1, gpus=8, minimum=None, level="", **spec):
    counts = {"replicas": replicas} | ({} if minimum is None else {"minAvailable": minimum})
    return {"name": name, **within(level), "spec": {"roleName": name, **counts, "podSpec": pod_spec(gpus, **spec)}}


def group(name, cliques, replicas=1, minimum=1, level=""):
    return {"name": name, "cliqueNames": cliques, "replicas": replicas, "minAvailable": minimum, **within(level)}


def clique_set(*cliques, groups=(), name="s", replicas=1, scheduler=KAI, level="", queue="team", **template):
    for each in cliques:
        each["spec"]["podSpec"].setdefault("schedulerName", scheduler)
    template |= {"cliques": list(cliques), "podCliqueScalingGroups": list(groups), **within(level)}
    meta = {"name": name, "labels": {"kai.scheduler/queue": queue} if queue and scheduler == KAI else {}}
    spec = {"replicas": replicas, "template": template}
    return {"apiVersion": "grove.io/v1alpha1", "kind": "PodCliqueSet", "metadata": meta, "spec": spec}


def scaled_set(units=3, **options):
    """A router without GPUs, and ``units`` replicas of two whole nodes, of which the base gang needs one."""
    return clique_set(clique("router", gpus=0), clique("work", 2), groups=[group("unit", ["work"], units)], **options)


def component(name, gpus=8, **fields):
    return {"name": name, "podTemplate": {"spec": pod_spec(gpus)}, **fields}


def graph(*components, name="g", annotations=None, **spec):
    """A v1alpha1 graph if it has ``services``."""
    api = "nvidia.com/v1alpha1" if "services" in spec else "nvidia.com/v1beta1"
    spec |= {"components": list(components)} if components else {}
    meta = {"name": name, "annotations": annotations}
    return {"apiVersion": api, "kind": "DynamoGraphDeployment", "metadata": meta, "spec": spec}


def loaded(*objects, **options):
    engine = Engine(**options)
    engine.apply(*objects)
    return engine


def ran(*objects, **options):
    engine = loaded(*objects, **options)
    engine.run()
    return engine


def bound(engine):
    """The number of bound pods in each clique that has some."""
    names = [pod.labels.get("grove.io/podclique", pod.name) for pod in engine.cluster.pods.values() if pod.node_name]
    return {name: names.count(name) for name in names}


def trees(engine):
    """The parent, the minimum and the topology key of each group."""
    return {each.name: (each.parent_name, each.minimum, each.topology_key) for each in engine.cluster.groups.values()}


def warned(engine, *words):
    return any(all(word in text for word in words) for text in engine.warnings)
