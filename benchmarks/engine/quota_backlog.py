"""CPU time of Jobs that wait for a ResourceQuota of 8 CPUs, compared with Jobs that wait for a node of that size.

    python -m benchmarks.engine.quota_backlog [--jobs 800] [--rounds 3]

Goal: 800 Jobs behind the quota take at most an eighth of the CPU time that they take in release 1.5.0.
"""

from __future__ import annotations

import argparse
import time
from statistics import median
from typing import Any

from gangsched import Engine
from gangsched_framework.testing import make_node

QUOTA = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team"}, "spec": {"hard": {"cpu": 8}}}


def job(number: int) -> dict[str, Any]:
    container = {"name": "main", "image": "train", "resources": {"requests": {"cpu": 1}}}
    template = {
        "metadata": {"annotations": {"gangsched.dev/duration": f"{60 + number}s"}},
        "spec": {"restartPolicy": "Never", "containers": [container]},
    }
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": f"j{number}"}, "spec": {"template": template}}


def measure(jobs: int, *quotas: dict[str, Any]) -> float:
    engine = Engine(policy="fifo", finish_by_duration=True, idle=True)
    start = time.process_time()
    engine.apply(make_node("n").capacity(cpu=8, pods=110).obj(), *quotas)
    engine.apply(map(job, range(jobs)))
    engine.run()
    assert not engine.cluster.pods
    return time.process_time() - start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=800)
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    measure(10, QUOTA)  # the first run pays for the imports
    ratios = []
    for _ in range(asked.rounds):
        for_node, for_quota = measure(asked.jobs), measure(asked.jobs, QUOTA)
        ratios.append(for_quota / for_node)
        print(f"node: {for_node:5.2f} CPU s  quota: {for_quota:5.2f} CPU s", flush=True)
    print(f"waiting for the quota costs {median(ratios):.1f} x (median)")


if __name__ == "__main__":
    main()
