"""CPU time of ``gangsched why`` against ``gangsched run`` on the same file: a blocked gang on loaded nodes.

python benchmarks/why_cost.py [NODES]
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

GOAL = 3
GPU = "nvidia.com/gpu"


def cluster(nodes: int, scheduler: str) -> Iterator[dict[str, Any]]:
    """Every node runs two pods. A tenth have all 8 GPUs free, and the gang needs twice as many such nodes."""

    def manifest(kind: str, name: str, version: str = "v1", **parts: Any) -> dict[str, Any]:
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **parts}

    def pod(name: str, gpus: int, **spec: Any) -> dict[str, Any]:
        container = {"name": "main", "image": "app", "resources": {"limits": {"cpu": 4, GPU: gpus}}}
        return manifest("Pod", name, spec={"containers": [container], "schedulerName": scheduler, **spec})

    for at in range(nodes):
        yield manifest("Node", f"n{at}", status={"allocatable": {"cpu": 64, "memory": "512Gi", "pods": 110, GPU: 8}})
        yield from (pod(f"old-{at}-{each}", 2 if at % 10 else 0, nodeName=f"n{at}") for each in "ab")
    policy = {"schedulingPolicy": {"gang": {"minCount": nodes // 5}}}
    yield manifest("PodGroup", "train", "scheduling.k8s.io/v1beta1", spec=policy)
    yield from (pod(f"train-{at}", 8, schedulingGroup={"podGroupName": "train"}) for at in range(nodes // 5))


def measure(*args: str) -> tuple[float, Any]:
    before = sum(os.times()[2:4])
    done = subprocess.run([sys.executable, "-m", "gangsched", *args, "-o", "json"], capture_output=True, check=False)
    return sum(os.times()[2:4]) - before, json.loads(done.stdout)


def main() -> int:
    nodes, ratios = int(sys.argv[1]) if sys.argv[1:] else 5000, []
    for scheduler in ("default-scheduler", "volcano"):
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "cluster.json")
            file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*cluster(nodes, scheduler)]}))
            run, _ = measure("run", "-f", str(file))
            why, answer = measure("why", "podgroup/train", "-f", str(file))
        ratios.append(why / run)
        print(f"{scheduler}: run {run:.1f} s, why {why:.1f} s, ratio {why / run:.1f} (goal {GOAL})")
        print(f"  {answer['cause']}, {answer['trials']} trials: {'; '.join(r['text'] for r in answer['remedies'])}")
    return int(max(ratios) > GOAL)


if __name__ == "__main__":
    sys.exit(main())
