"""CPU time of ``gangsched why`` for a blocked gang on loaded nodes.

python benchmarks/why_cost.py [NODES]              against ``gangsched run`` on the same file
python benchmarks/why_cost.py --backlog [NODES]    with 500 waiting jobs, against one waiting job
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
BACKLOG, BACKLOG_GOAL = 500, 4
GPU = "nvidia.com/gpu"


def cluster(nodes: int, scheduler: str, waiting: int = 1) -> Iterator[dict[str, Any]]:
    """Every node runs two pods. A tenth have all 8 GPUs free, and the gang needs twice as many such nodes.

    The other ``waiting`` jobs are gangs of two that came later, and find no node with enough CPUs.
    """

    def manifest(kind: str, name: str, version: str = "v1", **parts: Any) -> dict[str, Any]:
        return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **parts}

    def pod(name: str, gpus: int, cpus: int = 4, **spec: Any) -> dict[str, Any]:
        container = {"name": "main", "image": "app", "resources": {"limits": {"cpu": cpus, GPU: gpus}}}
        return manifest("Pod", name, spec={"containers": [container], "schedulerName": scheduler, **spec})

    for at in range(nodes):
        yield manifest("Node", f"n{at}", status={"allocatable": {"cpu": 64, "memory": "512Gi", "pods": 110, GPU: 8}})
        yield from (pod(f"old-{at}-{each}", 2 if at % 10 else 0, nodeName=f"n{at}") for each in "ab")
    policy = {"schedulingPolicy": {"gang": {"minCount": nodes // 5}}}
    yield manifest("PodGroup", "train", "scheduling.k8s.io/v1beta1", spec=policy)
    yield from (pod(f"train-{at}", 8, schedulingGroup={"podGroupName": "train"}) for at in range(nodes // 5))
    for job in (f"wait-{at}" for at in range(waiting - 1)):
        yield manifest(
            "PodGroup", job, "scheduling.k8s.io/v1beta1", spec={"schedulingPolicy": {"gang": {"minCount": 2}}}
        )
        yield from (pod(f"{job}-{at}", 8, 60, schedulingGroup={"podGroupName": job}) for at in range(2))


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
            alone, _ = measure("why", "podgroup/train", "-f", written(folder, cluster(nodes, scheduler)))
            busy, answer = measure("why", "podgroup/train", "-f", written(folder, cluster(nodes, scheduler, BACKLOG)))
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
