"""Objects with the fields that ``kubectl get -o yaml`` prints for them."""

from copy import deepcopy
from uuid import NAMESPACE_DNS, uuid5

import yaml

CREATED = "2026-03-02T09:00:00Z"
FOR_TRAINING = {"key": "reserved", "value": "training", "effect": "NoSchedule"}
ON_FAST_NODES = {"nodeSelector": {"tier": "fast"}, "tolerations": [{"key": "reserved", "operator": "Exists"}]}


def kubectl_get(*items):
    document = {"apiVersion": "v1", "items": list(items), "kind": "List", "metadata": {"resourceVersion": ""}}
    return yaml.safe_dump(document)


def stored(api_version, kind, name, meta=None, **parts):
    written = {"creationTimestamp": CREATED, "resourceVersion": "7140", "uid": str(uuid5(NAMESPACE_DNS, kind + name))}
    namespace = {} if kind in ("Node", "PriorityClass") else {"namespace": "shop"}
    metadata = {"name": name, **namespace, **written, **(meta or {})}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, **parts}


def condition(name, status="True", **more):
    return {"type": name, "status": status, "lastTransitionTime": CREATED, **more}


def dumped_node(name, cpu=4, tier="fast", **spec):
    labels = {"kubernetes.io/hostname": name, "kubernetes.io/os": "linux", "tier": tier}
    amounts = {"cpu": str(cpu), "memory": "32594168Ki", "pods": "110", "hugepages-2Mi": "0"}
    status = {
        "allocatable": amounts,
        "capacity": dict(amounts),
        "conditions": [condition("Ready", reason="KubeletReady")],
        "images": [{"names": ["example/cart:3"], "sizeBytes": 900_000_000}],
        "nodeInfo": {"kubeletVersion": "v1.37.0"},
    }
    spec = {"podCIDR": "10.1.0.0/24", "providerID": f"example://{name}", **spec}
    return stored("v1", "Node", name, {"labels": labels}, spec=spec, status=status)


def container(name, cpu):
    amounts = {"cpu": str(cpu), "memory": "512Mi"}
    return {"name": name, "image": f"example/{name}:3", "resources": {"limits": amounts, "requests": dict(amounts)}}


def owned_by(owner):
    head = {field: owner[field] for field in ("apiVersion", "kind")}
    reference = {**head, "name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"], "controller": True}
    return {"ownerReferences": [reference], "generateName": f"{owner['metadata']['name']}-"}


def running_pod(name, node, cpus=(2,), meta=None, **spec):
    """A pod with a container for each of ``cpus``. As a kubelet does, its status repeats their requests."""
    containers = [container(f"c{at}", cpu) for at, cpu in enumerate(cpus)]
    statuses = [
        {
            "name": each["name"],
            "allocatedResources": dict(each["resources"]["requests"]),
            "resources": deepcopy(each["resources"]),
            "ready": True,
            "restartCount": 0,
            "state": {"running": {"startedAt": CREATED}},
        }
        for each in containers
    ]
    status = {
        "conditions": [condition("Ready"), condition("PodScheduled")],
        "containerStatuses": statuses,
        "phase": "Running",
        "qosClass": "Guaranteed",
        "startTime": CREATED,
    }
    defaults = {"preemptionPolicy": "PreemptLowerPriority", "priority": 0, "schedulerName": "default-scheduler"}
    spec = {"containers": containers, "nodeName": node, "restartPolicy": "Always", **defaults, **spec}
    return stored("v1", "Pod", name, meta, spec=spec, status=status)


def workload(kind="ReplicaSet"):
    """A workload that has the one pod that it wants."""
    template = {"metadata": {"labels": {"app": "cart"}}, "spec": {"containers": [container("c0", 2)]}}
    if kind == "Job":
        template["spec"]["restartPolicy"] = "Never"
        spec = {"parallelism": 1, "completions": 1, "template": template}
        return stored("batch/v1", kind, "cart", spec=spec, status={"active": 1})
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "cart"}}, "template": template}
    return stored("apps/v1", kind, "cart", spec=spec, status={"replicas": 1, "readyReplicas": 1})


def node_with_owned_pod(kind="ReplicaSet", **spec):
    """A node of 4 CPUs, and a workload's pod of 2 CPUs that runs there."""
    meta = {"labels": {"app": "cart"}, **owned_by(workload(kind))}
    return dumped_node("big", taints=[FOR_TRAINING]), running_pod("cart-0", "big", meta=meta, **ON_FAST_NODES, **spec)


def running_gang():
    """A gang whose pod may run only on ``big``. The empty ``slow`` would score higher."""
    policy = {"schedulingPolicy": {"gang": {"minCount": 1}}}
    return (
        dumped_node("slow", cpu=16, tier="slow"),
        dumped_node("big", taints=[FOR_TRAINING]),
        stored("scheduling.k8s.io/v1beta1", "PodGroup", "tune", spec=policy),
        running_pod("tune-0", "big", schedulingGroup={"podGroupName": "tune"}, **ON_FAST_NODES),
    )
