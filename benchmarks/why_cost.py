"""CPU time of ``gangsched why`` for a blocked gang on loaded nodes.

python benchmarks/why_cost.py [NODES]              against ``gangsched run`` on the same file
python benchmarks/why_cost.py --backlog [NODES]    with 500 waiting jobs, against one waiting job
"""

from __future__ import annotations

import json
import os
import random
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

GOAL = 3
BACKLOG, BACKLOG_GOAL = 500, 4
GPU = "nvidia.com/gpu"


def manifest(kind: str, name: str, version: str = "v1", **parts: Any) -> dict[str, Any]:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **parts}


def node(name: str) -> dict[str, Any]:
    return manifest("Node", name, status={"allocatable": {"cpu": 64, "memory": "512Gi", "pods": 110, GPU: 8}})


def pod(name: str, scheduler: str, gpus: int, **spec: Any) -> dict[str, Any]:
    container = {"name": "main", "image": "app", "resources": {"limits": {"cpu": 4, GPU: gpus}}}
    return manifest("Pod", name, spec={"containers": [container], "schedulerName": scheduler, **spec})


def gang(name: str, scheduler: str, size: int, gpus: int) -> Iterator[dict[str, Any]]:
    yield manifest(
        "PodGroup", name, "scheduling.k8s.io/v1beta1", spec={"schedulingPolicy": {"gang": {"minCount": size}}}
    )
    yield from (pod(f"{name}-{at}", scheduler, gpus, schedulingGroup={"podGroupName": name}) for at in range(size))


def cluster(nodes: int, scheduler: str) -> Iterator[dict[str, Any]]:
    """Every node runs two pods. A tenth have all 8 GPUs free, and the gang needs twice as many such nodes."""
    for at in range(nodes):
        yield node(f"n{at}")
        yield from (pod(f"old-{at}-{each}", scheduler, 2 if at % 10 else 0, nodeName=f"n{at}") for each in "ab")
    yield from gang("train", scheduler, nodes // 5, 8)


def full_cluster(nodes: int, scheduler: str, waiting: int) -> Iterator[dict[str, Any]]:
    """No GPU is free. The gang is in the middle of the ``waiting`` ones, which compete for any new room."""
    draw = random.Random(1)
    for at in range(nodes):
        yield node(f"n{at}")
        yield pod(f"old-{at}", scheduler, 8, nodeName=f"n{at}")
    for at in range(waiting):
        if at == waiting // 2:
            yield from gang("train", scheduler, 4, 8)
        else:  # Volcano orders jobs of one age by name
            name = f"{'ahead' if at < waiting // 2 else 'upcoming'}-{at}"
            yield from gang(name, scheduler, draw.choice((1, 2, 4, 8)), draw.choice((1, 2, 4, 8)))


def written(folder: str, objects: Iterator[dict[str, Any]]) -> str:
    file = Path(folder, "cluster.json")
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*objects]}))
    return str(file)


def measure(*args: str) -> tuple[float, Any]:
    before = sum(os.times()[2:4])
    done = subprocess.run([sys.executable, "-m", "gangsched", *args, "-o", "json"], capture_output=True, check=False)
    return sum(os.times()[2:4]) - before, json.loads(done.stdout)


def with_backlog(nodes: int) -> int:
    ratios = []
    for scheduler in ("default-scheduler", "volcano"):
        with tempfile.TemporaryDirectory() as folder:
            ask = ("why", "podgroup/train", "-f")
            alone, _ = measure(*ask, written(folder, full_cluster(nodes, scheduler, 1)))
            busy, answer = measure(*ask, written(folder, full_cluster(nodes, scheduler, BACKLOG)))
        ratios.append(busy / alone)
        times = f"1 waiting {alone:.1f} s, {BACKLOG} waiting {busy:.1f} s in {answer['trials']} trials"
        print(f"{scheduler}: {times}, ratio {busy / alone:.1f} (goal {BACKLOG_GOAL})", flush=True)
    return int(max(ratios) > BACKLOG_GOAL)


def main() -> int:
    if sys.argv[1:2] == ["--backlog"]:
        return with_backlog(int(sys.argv[2]) if sys.argv[2:] else 2000)
    nodes, ratios = int(sys.argv[1]) if sys.argv[1:] else 5000, []
    for scheduler in ("default-scheduler", "volcano"):
        with tempfile.TemporaryDirectory() as folder:
            file = written(folder, cluster(nodes, scheduler))
            run, _ = measure("run", "-f", file)
            why, answer = measure("why", "podgroup/train", "-f", file)
        ratios.append(why / run)
        print(f"{scheduler}: run {run:.1f} s, why {why:.1f} s, ratio {why / run:.1f} (goal {GOAL})")
        print(f"  {answer['cause']}, {answer['trials']} trials: {'; '.join(r['text'] for r in answer['remedies'])}")
    return int(max(ratios) > GOAL)


if __name__ == "__main__":
    sys.exit(main())
