"""Manifests and configurations for the plugins of scheduler-plugins."""

import warnings

from gangsched import Engine

GPU = "nvidia.com/gpu"
X_API = "scheduling.x-k8s.io/v1alpha1"


def config(plugins, *plugin_config, name="default-scheduler"):
    profile = {"schedulerName": name, "plugins": plugins, "pluginConfig": list(plugin_config)}
    return {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": [profile]}


def named(*names):
    return [{"name": name} for name in names]


HELM = config(
    {
        "multiPoint": {
            "enabled": named("Coscheduling", "CapacityScheduling", "NodeResourcesAllocatable"),
            "disabled": named("PrioritySort"),
        }
    }
)
"""As the Helm chart writes it: DefaultPreemption stays, and runs first."""
CAPACITY = config(
    {
        "multiPoint": {"enabled": named("CapacityScheduling")},
        "postFilter": {"enabled": named("CapacityScheduling"), "disabled": named("*")},
    }
)
TOLERATION = config({"postFilter": {"enabled": named("PreemptionToleration"), "disabled": named("DefaultPreemption")}})


def manifest(api, kind, name, meta=None, **body):
    namespace, _, name = name.rpartition("/")
    metadata = {"name": name, **({"namespace": namespace} if namespace else {}), **(meta or {})}
    return {"apiVersion": api, "kind": kind, "metadata": metadata, **body}


def amounts(gpu=None, **others):
    return {**({} if gpu is None else {GPU: gpu}), **others}


def node(name, gpu=8, **others):
    return manifest("v1", "Node", name, status={"allocatable": amounts(gpu, **{"cpu": 64, "pods": 110, **others})})


def pod(name, gpu=None, *, on=None, requests=None, meta=None, **spec):
    container = {"name": "c", "image": "app", "resources": {"limits": amounts(gpu, **(requests or {}))}}
    return manifest(
        "v1", "Pod", name, meta, spec={"containers": [container], **({"nodeName": on} if on else {}), **spec}
    )


def gang(name, size, gpu, *, min_resources=None, **spec):
    """A PodGroup of Coscheduling and its pods."""
    meta = {"labels": {"scheduling.x-k8s.io/pod-group": name.rpartition("/")[2]}}
    group = {"minMember": size, **({} if min_resources is None else {"minResources": min_resources})}
    pods = [pod(f"{name}-{index}", gpu, meta=meta, **spec) for index in range(size)]
    return [manifest(X_API, "PodGroup", name, spec=group), *pods]


def waiter(name, size, gpu, **spec):
    """One pod for a size of 1, or else a gang that requests as much in all."""
    return [pod(f"{name}-0", gpu, **spec)] if size == 1 else gang(name, size, gpu // size, **spec)


def quota(namespace, low=None, high=None, name="quota"):
    """An ElasticQuota. A number is an amount of GPUs."""
    given = {"min": low, "max": high}
    spec = {key: amounts(each) if isinstance(each, int) else each for key, each in given.items() if each is not None}
    return manifest(X_API, "ElasticQuota", f"{namespace}/{name}", spec=spec)


def engine_of(configuration, *steps, oracle=False, **options):
    """An engine that has applied each manifest or list of manifests, and scheduled for 30 seconds after each."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", ".*Coscheduling is not modelled")
        engine = Engine(configuration, **options)
    if oracle:
        engine._build(engine.config, engine.config.settings(oracle=True), engine.registry)
    for step in steps:
        play(engine, step)
    return engine


def play(engine, step, seconds=30):
    engine.apply(step)
    engine.run_until(engine.now + seconds * 10**9)


def bound(engine, prefix=""):
    """The names of the pods that the engine has bound."""
    return sorted(name for key in engine.bindings if (name := key.partition("/")[2]).startswith(prefix))


def evicted(engine):
    return sorted(key.partition("/")[2] for key in engine.evicted)
