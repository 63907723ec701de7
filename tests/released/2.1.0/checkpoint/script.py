"""The release saved ``first_half()`` as stored/SilentNodeUnderVolcano.json.gz. Never write that file again."""

from gangsched import Engine

SECOND = 10**9
GPU = "nvidia.com/gpu"


def node(name, ready="True"):
    status = {
        "allocatable": {"cpu": "64", "memory": "256Gi", "pods": "110", GPU: "8"},
        "conditions": [{"type": "Ready", "status": ready}],
    }
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": status}


def pod_spec(gpus):
    limits = {"cpu": 8 * gpus, GPU: gpus}
    return {"schedulerName": "volcano", "containers": [{"name": "main", "image": "v1", "resources": {"limits": limits}}]}


def pod(name, gpus, duration):
    metadata = {"name": name, "annotations": {"gangsched.dev/duration": duration}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod_spec(gpus)}


def database(replicas):
    labels = {"app": "db"}
    template = {"metadata": {"labels": labels}, "spec": pod_spec(2)}
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}


def first_half():
    """The node a falls silent at 10 s. The node b is deleted at 400 s, when its pod has 15 s left."""
    engine = Engine(finish_by_duration=True)
    engine.apply(node("a"), database(1))
    engine.run_until("10s")
    engine.apply(node("a", "Unknown"), node("b"), pod("short", 8, "405s"))
    engine.run_until("400s")
    engine.delete("node/b")
    engine.run_until("410s")
    return engine


def places(engine, second):
    engine.run_until(second * SECOND)
    return {pod.name: pod.node_name for pod in engine.cluster.pods.values()}


def second_half(engine):
    assert places(engine, 439) == {"db-0": "a", "short": "b"}
    engine.apply(node("c"), node("d"))
    assert places(engine, 3600) == {"db-0": "a"}
    engine.delete("node/a")
    engine.apply(database(2))
    assert places(engine, 3700) in ({"db-0": "c", "db-1": "c"}, {"db-0": "d", "db-1": "d"})


if __name__ == "__main__":
    second_half(Engine.load("stored/SilentNodeUnderVolcano.json.gz"))
    second_half(first_half())
