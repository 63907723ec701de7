"""Pods that differ from each other, so that they share little of the engine's work. A node has 96 CPUs."""

from random import Random

import pytest

ZONE, DRIVER = "topology.kubernetes.io/zone", "disk.example.com"
ZONES = [f"zone-{i}" for i in range(3)]
POOLS = [f"pool-{i}" for i in range(10)]
RACKS = [f"rack-{i}" for i in range(50)]
NODES, PODS = 500, 400

varied = pytest.mark.benchmark(group="varied: 400 pods that differ")


def manifest(kind, name, **parts):
    version = "storage.k8s.io/v1" if kind == "CSINode" else "v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **parts}


def nodes(count):
    """Return nodes in 3 zones, 10 pools and 50 racks, and a CSINode for each that lets it attach 25 volumes."""
    objects = []
    for i in range(count):
        name = f"node-{i}"
        node = manifest("Node", name, status={"allocatable": {"cpu": "96", "memory": "768Gi", "pods": "110"}})
        rack = RACKS[i * len(RACKS) // count]
        node["metadata"]["labels"] = {ZONE: ZONES[i % len(ZONES)], "pool": POOLS[i % len(POOLS)], "rack": rack}
        driver = {"name": DRIVER, "nodeID": name, "allocatable": {"count": 25}}
        objects += [node, manifest("CSINode", name, spec={"drivers": [driver]})]
    return objects


def pod(number, cpu="4", memory="32Gi", **spec):
    container = {"name": "main", "image": "app:1", "resources": {"requests": {"cpu": cpu, "memory": memory}}}
    return manifest("Pod", f"pod-{number}", spec={"containers": [container], **spec})


def requirement(key, operator, values):
    return {"key": key, "operator": operator, "values": values}


def pods_with_node_affinity(count):
    """Return pods with requests of their own. Each needs one of five pools, and avoids one rack."""
    dice, pods = Random(0), []
    for i in range(count):
        in_pools = requirement("pool", "In", dice.sample(POOLS, 5))
        outside_rack = requirement("rack", "NotIn", [dice.choice(RACKS)])
        required = {"nodeSelectorTerms": [{"matchExpressions": [in_pools, outside_rack]}]}
        affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}
        cpu, memory = f"{dice.randrange(500, 9000)}m", f"{dice.randrange(1000, 60_000)}Mi"
        pods.append(pod(i, cpu, memory, affinity=affinity))
    return pods


def zonal_volumes(count):
    """Return volumes that lie in the zones in turn, and the claims that are bound to them."""
    objects = []
    for i in range(count):
        name, size, bound = f"data-{i}", {"storage": "1Gi"}, {"phase": "Bound"}
        in_zone = requirement(ZONE, "In", [ZONES[i % len(ZONES)]])
        volume = {
            "accessModes": ["ReadWriteOnce"],
            "capacity": size,
            "claimRef": {"namespace": "default", "name": name},
            "csi": {"driver": DRIVER, "volumeHandle": name},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [in_zone]}]}},
        }
        wanted = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": size}, "volumeName": name}
        claim = manifest("PersistentVolumeClaim", name, spec=wanted, status=bound)
        claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
        objects += [manifest("PersistentVolume", name, spec=volume, status=bound), claim]
    return objects


def pods_with_volumes(count):
    """Return pods that each use one claim of ``zonal_volumes``."""
    volumes = ({"name": "data", "persistentVolumeClaim": {"claimName": f"data-{i}"}} for i in range(count))
    return [pod(i, volumes=[volume]) for i, volume in enumerate(volumes)]


def labels_of_chosen_nodes(cluster, result):
    """Return the labels of each pod's node, in the order of the pods."""
    labels = {each["metadata"]["name"]: each["metadata"]["labels"] for each in cluster if each["kind"] == "Node"}
    return [labels[result.bindings[f"default/pod-{i}"]] for i in range(PODS)]


@varied
def test_node_affinity(gangsched_benchmark):
    cluster, pods = nodes(NODES), pods_with_node_affinity(PODS)

    result = gangsched_benchmark(cluster, pods)

    for each, labels in zip(pods, labels_of_chosen_nodes(cluster, result), strict=True):
        [required] = each["spec"]["affinity"]["nodeAffinity"].values()
        in_pools, outside_rack = required["nodeSelectorTerms"][0]["matchExpressions"]
        assert labels["pool"] in in_pools["values"]
        assert labels["rack"] not in outside_rack["values"]


@varied
def test_zonal_volumes(gangsched_benchmark):
    cluster = nodes(NODES)

    result = gangsched_benchmark(cluster, zonal_volumes(PODS), pods_with_volumes(PODS))

    zones = [labels[ZONE] for labels in labels_of_chosen_nodes(cluster, result)]
    assert zones == [ZONES[i % len(ZONES)] for i in range(PODS)]
