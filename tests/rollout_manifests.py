"""Short ways to write workloads that roll out, and to see how far they have come. A pod's image is its version."""

from collections import Counter

from tests.dump_manifests import at, condition, dumped
from tests.scheduler.why.manifests import node, obj, template

LWS_API = "leaderworkerset.x-k8s.io/v1"
GANG_PER_GROUP = {"replica": {"schedulingPolicy": {"gang": {}}}}
KINDS = ("Deployment", "StatefulSet", "LeaderWorkerSet")
_SETTINGS = {
    "Deployment": ("strategy", "rollingUpdate"),
    "StatefulSet": ("updateStrategy", "rollingUpdate"),
    "LeaderWorkerSet": ("rolloutStrategy", "rollingUpdateConfiguration"),
}
_LIMITS = {"surge": "maxSurge", "unavailable": "maxUnavailable", "partition": "partition"}


def nodes(count, first=0, gpus=8):
    return [node(f"n{number}", gpus) for number in range(first, first + count)]


def service(kind, image, replicas=3, *, gpus=8, size=2, pod_spec=None, meta=None, **spec):
    """The workload ``web``. ``surge``, ``unavailable`` and ``partition`` go where the kind has them."""
    each = template(gpus, 0, {"labels": {"app": "web"}}, restartPolicy="Always", **pod_spec or {})
    each["spec"]["containers"][0]["image"] = image
    if limits := {field: spec.pop(name) for name, field in _LIMITS.items() if name in spec}:
        strategy, settings = _SETTINGS[kind]
        spec[strategy] = {"type": "RollingUpdate", settings: limits}
    if kind == "LeaderWorkerSet":
        spec["leaderWorkerTemplate"] = {"size": size, "workerTemplate": each}
        return obj(LWS_API, kind, "web", meta, spec={"replicas": replicas, **spec})
    spec |= {"selector": {"matchLabels": {"app": "web"}}, "template": each}
    return obj("apps/v1", kind, "web", meta, spec={"replicas": replicas, **spec})


def deployment(image, replicas=3, **fields):
    return service("Deployment", image, replicas, **fields)


def stateful_set(image, replicas=3, **fields):
    return service("StatefulSet", image, replicas, **fields)


def parallel_set(image, replicas=3, **fields):
    return stateful_set(image, replicas, podManagementPolicy="Parallel", **fields)


def leader_worker_set(image, replicas=3, **fields):
    return service("LeaderWorkerSet", image, replicas, **fields)


def image_of(pod):
    return pod.spec.containers[0].image


def state_of(pod):
    return image_of(pod) if pod.node_name else f"{image_of(pod)} waits"


def pods_of(engine):
    return [pod for _, pod in sorted(engine.cluster.pods.items()) if pod.name.startswith("web")]


def counts(engine):
    """Such as ``{"v1": 3, "v2 waits": 1}``."""
    return dict(Counter(map(state_of, pods_of(engine))))


def by_name(engine):
    """The state of each pod, in the order of their names."""
    return list(map(state_of, pods_of(engine)))


def leaders(engine):
    """The state of each leader of a LeaderWorkerSet, in the order of their groups."""
    return [state_of(pod) for pod in pods_of(engine) if pod.name.count("-") == 1]


def warns(engine, text):
    return any(text in line for line in engine.warnings)


def dumped_pod(name, manifest, owner, labels, on="", minute=0, *, is_ready=True, annotations=None, **spec):
    """A pod of the manifest's template, as a cluster lists it."""
    each = manifest["spec"].get("template") or manifest["spec"]["leaderWorkerTemplate"]["workerTemplate"]
    meta = {"labels": each["metadata"]["labels"] | labels, "annotations": annotations or {}}
    pod = obj("v1", "Pod", name, meta, spec={**each["spec"], "priority": 0, **spec})
    if not on:
        return dumped(pod, at(minute), owner, phase="Pending")
    pod["spec"]["nodeName"] = on
    conditions = [condition("Ready", str(is_ready))]
    return dumped(pod, at(minute), owner, phase="Running", startTime=at(minute), conditions=conditions)


def dumped_deployment(*revisions, is_ready=True):
    """Each revision is a manifest and the nodes of its pods, with '' for none. The last one is the Deployment's."""
    owner = dumped(revisions[-1][0], replicas=sum(len(places) for _, places in revisions))
    objects = [owner]
    for number, (manifest, places) in enumerate(revisions):
        digest = f"5bf{number}"
        spec = {name: manifest["spec"][name] for name in ("selector", "template")} | {"replicas": len(places)}
        replica_set = obj("apps/v1", "ReplicaSet", f"web-{digest}", spec=spec)
        objects.append(replica_set := dumped(replica_set, at(number), owner, replicas=len(places)))
        for index, on in enumerate(places):
            name = f"web-{digest}-aaaa{index}"
            labels = {"pod-template-hash": digest}
            objects.append(dumped_pod(name, manifest, replica_set, labels, on, number, is_ready=is_ready))
    return objects
