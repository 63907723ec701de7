"""CPU time of ``gangsched why`` for a blocked gang.

python -m benchmarks.inputs.why_cost [NODES]           on the dumps of ``busy_dump.py``, against listing all jobs
python -m benchmarks.inputs.why_cost --large [NODES]   for a large gang in manifests, against ``gangsched run``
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

from benchmarks.inputs.busy_dump import SYSTEMS, BusyDump

GOAL, LARGE_GOAL = 2.5, 3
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


def written(folder: str, objects: Iterator[dict[str, Any]]) -> str:
    file = Path(folder, "cluster.json")
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*objects]}))
    return str(file)


def measure(*args: str) -> tuple[float, Any]:
    before = sum(os.times()[2:4])
    done = subprocess.run([sys.executable, "-m", "gangsched", *args, "-o", "json"], capture_output=True, check=False)
    return sum(os.times()[2:4]) - before, json.loads(done.stdout)


def on_dumps(nodes: int) -> int:
    missed = False
    for system in SYSTEMS:
        with tempfile.TemporaryDirectory() as folder:
            BusyDump(system, nodes).write(file := Path(folder, "dump.json"))
            listing, _ = measure("why", "-f", str(file))
            why, answer = measure("why", "job/train", "-f", str(file))
        missed |= why / listing > GOAL or not answer["remedies"]
        print(f"{system}: list {listing:.1f} s, job {why:.1f} s, ratio {why / listing:.1f} (goal {GOAL})")
        print(f"  {answer['cause']}, {answer['trials']} trials: {[each['kind'] for each in answer['remedies']]}")
    return int(missed)


def for_large_gang(nodes: int) -> int:
    ratios = []
    for scheduler in ("default-scheduler", "volcano"):
        with tempfile.TemporaryDirectory() as folder:
            file = written(folder, cluster(nodes, scheduler))
            run, _ = measure("run", "-f", file)
            why, answer = measure("why", "podgroup/train", "-f", file)
        ratios.append(why / run)
        print(f"{scheduler}: run {run:.1f} s, why {why:.1f} s, ratio {why / run:.1f} (goal {LARGE_GOAL})")
        print(f"  {answer['cause']}, {answer['trials']} trials: {'; '.join(r['text'] for r in answer['remedies'])}")
    return int(max(ratios) > LARGE_GOAL)


def main() -> int:
    if sys.argv[1:2] == ["--large"]:
        return for_large_gang(int(sys.argv[2]) if sys.argv[2:] else 5000)
    return on_dumps(int(sys.argv[1]) if sys.argv[1:] else 2000)


if __name__ == "__main__":
    sys.exit(main())
