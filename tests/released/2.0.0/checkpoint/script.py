"""The release saved ``first_half()`` as stored/LostNodeAndTraining.json.gz. Never write that file again."""

from gangsched import Engine, make_node, make_pod

SECOND = 10**9


def node(name, **amounts):
    return make_node(name).capacity(**amounts).obj()


def template(app, **requests):
    container = {"name": "pytorch", "image": "v1", "resources": {"requests": requests, "limits": requests}}
    return {"metadata": {"labels": {"app": app}}, "spec": {"containers": [container]}}


def web(replicas):
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": "web"}}, "template": template("web", memory="1Gi")}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": spec}


BUDGET = {
    "apiVersion": "policy/v1",
    "kind": "PodDisruptionBudget",
    "metadata": {"name": "web"},
    "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "web"}}},
}
TRAINING = {
    "apiVersion": "kubeflow.org/v1",
    "kind": "PyTorchJob",
    "metadata": {"name": "train", "annotations": {"gangsched.dev/duration": "100s"}},
    "spec": {"pytorchReplicaSpecs": {"Worker": {"replicas": 2, "template": template("train", **{"nvidia.com/gpu": 4})}}},
}


def first_half():
    """One of two workers waits for a pod that ends at 200 s. The node of a replica is deleted at 10 s."""
    engine = Engine(policy="fifo", finish_by_duration=True)
    engine.apply(node("gpus", gpu=8), node("web-1", memory="1Gi"), node("web-2", memory="1Gi"))
    engine.apply(make_pod("early").requests(gpu=4).annotation("gangsched.dev/duration", "200s").obj())
    engine.apply(web(2), BUDGET, TRAINING)
    engine.run_until("10s")
    engine.delete("node/web-2")
    engine.run_until("20s")
    return engine


def running(engine, time, app):
    engine.run_until(time * SECOND)
    return sum(pod.labels.get("app") == app and bool(pod.node_name) for pod in engine.cluster.pods.values())


def second_half(engine):
    assert [running(engine, time, "web") for time in (49, 50)] == [2, 1]
    engine.apply(node("web-3", memory="2Gi"), web(3))
    assert running(engine, 60, "web") == 3
    assert [running(engine, time, "train") for time in (199, 299, 300)] == [1, 2, 0]
    assert engine.job_state("pytorchjob/train") == "complete"


if __name__ == "__main__":
    second_half(Engine.load("stored/LostNodeAndTraining.json.gz"))
    second_half(first_half())
