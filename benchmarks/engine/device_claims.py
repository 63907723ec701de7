"""A pod with one device claim, compared with a plain pod. The goal is at most 30 times on 5,000 nodes.

python -m benchmarks.engine.device_claims
"""

from __future__ import annotations

import time
from statistics import median
from typing import Any

from gangsched import Engine
from gangsched.bench import nodes
from gangsched.gc_tuning import calm_collector

GOAL = 30
NODES, PODS = 5000, 3000
KINDS = ("no claim", "a claim from a template", "a claim named in its spec")
_ONE_GPU = {"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "gpu"}}]}}


def _manifest(kind: str, name: str, spec: dict[str, Any]) -> dict[str, Any]:
    version = "v1" if kind == "Pod" else "resource.k8s.io/v1"
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def cluster(count: int) -> Engine:
    """Nodes with eight devices each."""
    engine, devices = Engine(), [{"name": f"gpu-{at}"} for at in range(8)]
    engine.apply(_manifest("DeviceClass", "gpu", {}), _manifest("ResourceClaimTemplate", "gpu", {"spec": _ONE_GPU}))
    for node in nodes.plain(count):
        pool = {"name": node.name, "resourceSliceCount": 1}
        spec = {"driver": "gpu.example.com", "nodeName": node.name, "pool": pool, "devices": devices}
        engine.apply(node, _manifest("ResourceSlice", node.name, spec))
    return engine


def cost(empty: Engine, kind: str, count: int) -> float:
    """CPU seconds per pod from adding the Pod objects to the last binding, with cold caches."""
    engine, pods = empty.fork(), list[Any]()
    for name in map("pod-{}".format, range(count)):
        spec: dict[str, Any] = {"containers": [{"name": "c", "image": "i", "resources": {"requests": {"cpu": "100m"}}}]}
        if kind == KINDS[1]:
            spec["resourceClaims"] = [{"name": "gpu", "resourceClaimTemplateName": "gpu"}]
        elif kind == KINDS[2]:
            spec["resourceClaims"] = [{"name": "gpu", "resourceClaimName": name}]
            engine.apply(_manifest("ResourceClaim", name, _ONE_GPU))
        pods += engine.decoder.decode(_manifest("Pod", name, spec), now=0)
    engine.core.snapshot.refresh()
    with calm_collector(collect=True):
        start = time.process_time()
        for pod in pods:
            engine.core.add(pod)
        while (report := engine.core.step()) is not None:
            engine.host.carry_out(report.decisions)
        spent = time.process_time() - start
    assert len(engine.bindings) == count
    return spent / count


def costs(rounds: int = 3, kinds: tuple[str, ...] = KINDS) -> dict[str, float]:
    """The median cost of each kind of pod."""
    empty = cluster(NODES)
    runs = [{kind: cost(empty, kind, PODS) for kind in kinds} for _ in range(rounds)]
    return {kind: median(run[kind] for run in runs) for kind in kinds}


def main() -> int:
    found = costs()
    for kind, seconds in found.items():
        print(f"a pod with {kind:26} {seconds * 1e6:8.0f} µs {seconds / found[KINDS[0]]:6.1f} times (goal {GOAL})")
    return int(max(found.values()) > GOAL * found[KINDS[0]])


if __name__ == "__main__":
    raise SystemExit(main())
