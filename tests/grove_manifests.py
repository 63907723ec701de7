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


def from_server(manifest, **meta):
    """The manifest as a cluster prints it."""
    own = manifest["metadata"]
    return {**manifest, "metadata": {**own, "uid": f"uid-{own['name']}", "resourceVersion": "1", **meta}}


def owned_by(kind, name, api="grove.io/v1alpha1"):
    return {"ownerReferences": [{"apiVersion": api, "kind": kind, "name": name, "uid": "u", "controller": True}]}


def real_pods(node_names, *, name="s", scheduler=KAI):
    """The pods that Grove makes of ``scaled_set``: the router, then two for each replica of the group.

    A pod without a node name waits. As in a cluster, the gang of the group's replica 1 ends in -0, and its waiting
    pods have a gate until the base gang has started.
    """
    pods, has_base = [], all(node_names[:3])
    for index, node in enumerate(node_names):
        unit = (index - 1) // 2
        name_of_clique = f"{name}-0-unit-{unit}-work" if index else f"{name}-0-router"
        labels = {"app.kubernetes.io/part-of": name, "grove.io/podclique": name_of_clique}
        labels |= {"grove.io/podcliqueset-replica-index": "0", "grove.io/podgang": f"{name}-0"}
        spec = {"schedulerName": scheduler, "priority": 0} | ({"nodeName": node} if node else {})
        if index:
            labels["grove.io/podcliquescalinggroup"] = f"{name}-0-unit"
            labels["grove.io/podcliquescalinggroup-replica-index"] = str(unit)
        if unit > 0:
            labels |= {"grove.io/podgang": f"{name}-0-unit-{unit - 1}", "grove.io/base-podgang": f"{name}-0"}
            spec |= {} if node or has_base else {"schedulingGates": [{"name": "grove.io/podgang-pending-creation"}]}
        marks = {"pod-group-name": labels["grove.io/podgang"]} if scheduler == KAI else {}
        made = pod(f"{name_of_clique}-x{index}", 8 if index else 0, **spec)
        pods.append(from_server(made, labels=labels, annotations=marks, **owned_by("PodClique", name_of_clique)))
    return pods
