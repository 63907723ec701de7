"""Manifests of racks and jobs. Every node has one CPU, and every pod asks for one."""

from gangsched import Engine
from tests.scheduler.engine.volcano.cluster import conf

TIERS = ("priority gang conformance", "predicates nodeorder network-topology-aware")
RACK = {"highestTierAllowed": 1}
POD = {"containers": [{"name": "c", "image": "i", "resources": {"requests": {"cpu": 1}, "limits": {"cpu": 2}}}]}


def manifest(api, kind, name, **fields):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name}, **fields}


def hypernode(name, tier, *members, kind="Node"):
    selectors = [{"exactMatch": {"name": each}} if isinstance(each, str) else each for each in members]
    spec = {"tier": tier, "tierName": "spine" if tier > 1 else "rack"}
    spec["members"] = [{"type": kind, "selector": selector} for selector in selectors]
    return manifest("topology.volcano.sh/v1alpha1", "HyperNode", name, spec=spec)


def racks(**sizes):
    """Nodes a0, a1, … in rack a, which is their node group too. The first two racks form the spine."""
    found = [hypernode("spine", 2, *list(sizes)[:2], kind="HyperNode")]
    for rack, size in sizes.items():
        found.append(hypernode(rack, 1, *(f"{rack}{n}" for n in range(size))))
        for n in range(size):
            found.append(manifest("v1", "Node", f"{rack}{n}", status={"allocatable": {"cpu": 1, "pods": 9}}))
            found[-1]["metadata"]["labels"] = {"volcano.sh/nodegroup-name": rack}
    return [manifest("scheduling.k8s.io/v1", "PriorityClass", "high", value=9), *found]


def vcjob(size, topology=None, name="j", partitions=None, **spec):
    task = {"name": "w", "replicas": size, "partitionPolicy": partitions, "template": {"spec": POD}}
    spec |= {"tasks": [task], "networkTopology": topology}
    return manifest("batch.volcano.sh/v1alpha1", "Job", name, spec=spec)


def pairs(total, minimum=0, topology=RACK):
    return {"totalPartitions": total, "partitionSize": 2, "minPartitions": minimum, "networkTopology": topology}


def queue(name, **spec):
    return manifest("scheduling.volcano.sh/v1beta1", "Queue", name, spec=spec)


def after(*steps, actions="", tiers=TIERS, config=None):
    """The engine after each list of manifests was applied and scheduled in turn."""
    engine = Engine(config or conf(f"enqueue, allocate, {actions or 'backfill'}", *tiers))
    for step in steps:
        engine.apply(*step)
        engine.run()
    return engine


def racks_of(engine, name="j"):
    """One letter for each bound pod of the job."""
    return "".join(node[0] for key, node in sorted(engine.bindings.items()) if key.startswith(f"default/{name}-"))


def warned(engine):
    return "\n".join(engine.surprises)
