"""Short ways to write Pools and the Jobs that make them grow."""

from tests.kueue_manifests import GPU, template


def pool(name="gpu", gpus=8, cpu=32, labels=None, **spec):
    allocatable = {"cpu": cpu, "memory": "128Gi", "pods": 110, **({GPU: gpus} if gpus else {})}
    node = {"metadata": {"labels": labels or {"pool": name}}, "status": {"allocatable": allocatable}}
    spec = {"max": 4, "boot": "60s", "scaleDownAfter": "100s", "template": node, **spec}
    return {"apiVersion": "gangsched.dev/v1alpha1", "kind": "Pool", "metadata": {"name": name}, "spec": spec}


def member(name, of=None, **metadata):
    node = (of or pool())["spec"]["template"]
    labels = {**node["metadata"]["labels"], "kubernetes.io/hostname": name}
    return {**node, "apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels, **metadata}}


def job(name, pods=1, gpus=8, seconds=None, annotations=None, cpu=1, **pod_spec):
    pod = template(gpus, seconds)
    pod["spec"]["containers"][0]["resources"]["requests"] = {"cpu": cpu}
    pod["spec"] |= pod_spec
    pod["metadata"] = {"labels": {"app": name}, "annotations": pod["metadata"]["annotations"] | (annotations or {})}
    spec = {"parallelism": pods, "completions": pods, "template": pod}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec}
