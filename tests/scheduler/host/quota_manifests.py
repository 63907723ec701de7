"""The manifests that the tests of ResourceQuotas share."""


def manifest(version, kind, name, **rest):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **rest}


def template(cpu=1, seconds=100, limits=None, **spec):
    container = {"name": "c", "image": "x", "resources": {"requests": {"cpu": cpu}, "limits": limits or {}}}
    metadata = {"labels": {"app": "a"}, "annotations": {"gangsched.dev/duration": f"{seconds}s"} if seconds else {}}
    return {"metadata": metadata, "spec": {"containers": [container], **spec}}


def job(name, pods=1, suspend=False, **of_template):
    pod = template(restartPolicy="Never", **of_template)
    spec = {"parallelism": pods, "completions": pods, "suspend": suspend, "template": pod}
    return manifest("batch/v1", "Job", name, spec=spec)


def service(kind, name, pods, **of_template):
    spec = {"replicas": pods, "selector": {"matchLabels": {"app": "a"}}, "template": template(seconds=0, **of_template)}
    return manifest("apps/v1", kind, name, spec=spec)


def quota(hard, operator=None, name="team"):
    """With ``operator``, the quota selects its pods by the PriorityClass ``usual``."""
    scope = {"matchExpressions": [{"scopeName": "PriorityClass", "operator": operator, "values": ["usual"]}]}
    return manifest("v1", "ResourceQuota", name, spec={"hard": hard, **({"scopeSelector": scope} if operator else {})})


def usual(value=100, is_default=True):
    return manifest("scheduling.k8s.io/v1", "PriorityClass", "usual", value=value, globalDefault=is_default)


NODE = manifest("v1", "Node", "n", status={"allocatable": {"cpu": 64, "memory": "64Gi", "pods": 110}})
