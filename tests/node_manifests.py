"""Manifests that edit a node."""

GPU_TAINT, REPAIR = ({"key": key, "effect": "NoSchedule"} for key in ("gpu", "repair"))
STATUS = {"allocatable": {"nvidia.com/gpu": 8, "cpu": 96, "memory": "1Ti", "pods": 110}}


def edit(name="n-1", labels=None, meta=(), **spec):
    metadata = {"name": name, **({} if labels is None else {"labels": labels}), **dict(meta)}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": spec}
