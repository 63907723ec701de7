"""Short manifests of volumes, devices and the pods that claim them."""

from gangsched import Engine
from gangsched_framework.claims.devices import ResourceClaim

ZONE, HOST, DRIVER = "topology.kubernetes.io/zone", "kubernetes.io/hostname", "gpu.example.com"
STORAGE, RESOURCE = "storage.k8s.io/v1", "resource.k8s.io/v1"


def manifest(api, kind, name, meta=None, **fields):
    return {"apiVersion": api, "kind": kind, "metadata": {"name": name, **(meta or {})}, **fields}


def node(name, zone):
    return manifest(
        "v1",
        "Node",
        name,
        {"labels": {HOST: name, ZONE: zone}},
        status={"allocatable": {"cpu": 4, "memory": "8Gi", "pods": 110}},
    )


def pod(name, *, pvcs=(), claims=(), template="", cpu=1, group="", **more):
    spec = {
        "containers": [{"name": "c", "image": "i", "resources": {"requests": {"cpu": cpu}}}],
        "volumes": [{"name": each, "persistentVolumeClaim": {"claimName": each}} for each in pvcs],
        "resourceClaims": [{"name": each, "resourceClaimName": each} for each in claims],
    }
    if template:
        spec["resourceClaims"].append({"name": "own", "resourceClaimTemplateName": template})
    if group:
        spec["schedulingGroup"] = {"podGroupName": group}
    return manifest("v1", "Pod", name, spec=spec | more)


def gang(name, minimum, **spec):
    return manifest(
        "scheduling.k8s.io/v1beta1",
        "PodGroup",
        name,
        spec={"schedulingPolicy": {"gang": {"minCount": minimum}}, **spec},
    )


def nodes_with(key, value):
    return {"nodeSelectorTerms": [{"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}]}


def storage_class(name, provisioner="disk", mode="WaitForFirstConsumer", **fields):
    return manifest(STORAGE, "StorageClass", name, provisioner=provisioner, volumeBindingMode=mode, **fields)


def pv(name, host="", size=10, meta=None, **more):
    spec = {"storageClassName": "local", "capacity": {"storage": size}, "accessModes": ["ReadWriteOnce"]}
    if host:
        spec["nodeAffinity"] = {"required": nodes_with(HOST, host)}
    return manifest("v1", "PersistentVolume", name, meta, spec=spec | more)


def pvc(name, of="local", size=5, mode="ReadWriteOnce", meta=None, **more):
    spec = {"storageClassName": of, "resources": {"requests": {"storage": size}}, "accessModes": [mode]}
    return manifest("v1", "PersistentVolumeClaim", name, meta, spec=spec | more)


def gpus(host, *devices, name="", **more):
    """A device is given by its ``numa`` attribute, or by its fields."""
    fields = [each if isinstance(each, dict) else {"attributes": {"numa": {"int": each}}} for each in devices]
    spec = {"driver": DRIVER, "nodeName": host, "pool": {"name": host or name, "resourceSliceCount": 1}}
    spec["devices"] = [{"name": f"g{index}", **each} for index, each in enumerate(fields)]
    return manifest(RESOURCE, "ResourceSlice", name or host, spec=spec | more)


def want(count=1, cel="", **more):
    amount = {"allocationMode": "All"} if count == "all" else {"count": count}
    return {"deviceClassName": "gpu", **amount, "selectors": [{"cel": {"expression": cel}}] if cel else [], **more}


def claim(name, *requests, **more):
    """A request that is a list becomes ``firstAvailable``."""
    written = [
        {"firstAvailable": [{"name": f"a{rank}", **one} for rank, one in enumerate(each)]}
        if isinstance(each, list)
        else {"exactly": each}
        for each in requests or [want()]
    ]
    named = [{"name": f"r{index}", **each} for index, each in enumerate(written)]
    return manifest(RESOURCE, "ResourceClaim", name, spec={"devices": {"requests": named, **more}})


def claim_template(name, *requests):
    return manifest(RESOURCE, "ResourceClaimTemplate", name, spec={"spec": claim(name, *requests)["spec"]})


BASE = (
    *(node("n1", "a"), node("n2", "b"), node("n3", "b")),
    storage_class("local", "kubernetes.io/no-provisioner"),
    manifest(RESOURCE, "DeviceClass", "gpu"),
)


def cluster(*manifests, **options):
    engine = Engine(**options)
    engine.apply(*BASE, *manifests)
    return engine


def outcome(engine, name="p"):
    """Run for less than the queue's timeout. Returns the pod's node, or why it has none."""
    engine.run_ready()
    engine.advance(11)
    engine.run_ready()
    found = engine.core.pod(f"default/{name}")
    condition = found.condition("PodScheduled")
    return found.node_name or (condition.message if condition else "gated")


def stored(engine, kind, key):
    return engine.core.world.store.lister(kind).get(key)


def devices_of(engine, name):
    allocation = stored(engine, ResourceClaim, f"default/{name}").allocation
    return allocation and " ".join("/".join(device.id[1:]) for device in allocation.devices)


def shared_volume(name="data", namespace="default"):
    """A volume that rules out no node, and its bound claim."""
    volume = f"{namespace}-{name}"
    reference = {"namespace": namespace, "name": name}
    meta = {"namespace": namespace, "annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    bound = {"status": {"phase": "Bound"}}
    return [
        pv(volume, storageClassName="", accessModes=["ReadWriteMany"], claimRef=reference) | bound,
        pvc(name, of="", mode="ReadWriteMany", meta=meta, volumeName=volume) | bound,
    ]


def mounts(name):
    """The field of a pod's spec that names this claim."""
    return {"volumes": [{"name": name, "persistentVolumeClaim": {"claimName": name}}]}
