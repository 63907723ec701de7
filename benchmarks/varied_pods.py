"""CPU time of pods that differ in node affinity or in zonal volumes, beside that of identical pods.

    python -m benchmarks.varied_pods [--write]

The pods are those of test_varied.py. The time runs from applying their manifests to the last binding, so it includes
reading them. --write puts the rows into the performance page.
"""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median
from time import process_time
from typing import Any

from benchmarks.performance_page import ROUNDS, Rows, report_table
from benchmarks.test_varied import nodes, pod, pods_with_node_affinity, pods_with_volumes, zonal_volumes
from gangsched import Engine
from gangsched.gc_tuning import calm_collector

MARKER = "varied pods"
PODS = 1000
NODES = (1000, 5000)


def rows(pods: int = PODS, sizes: Sequence[int] = NODES) -> Rows:
    """Yield a row for each kind of difference, with the CPU time of a pod on clusters of these sizes."""
    shapes = {
        "nothing": [pod(i) for i in range(pods)],
        "requests and required node affinity": pods_with_node_affinity(pods),
        "a bound zonal volume": pods_with_volumes(pods),
    }
    clusters = [_cluster(size, volumes=pods) for size in sizes]
    yield "The pods differ in", *(f"CPU ms a pod on {size:,} nodes" for size in sizes)
    for about, manifests in shapes.items():
        seconds = [median(_cpu_seconds(cluster, manifests) for _ in range(ROUNDS)) for cluster in clusters]
        yield about, *(f"{each * 1000 / pods:.2f}" for each in seconds)


def _cluster(size: int, volumes: int) -> Engine:
    engine = Engine()
    engine.apply(nodes(size), zonal_volumes(volumes))
    return engine


def _cpu_seconds(cluster: Engine, pods: list[dict[str, Any]]) -> float:
    engine = cluster.fork()
    engine.core.snapshot.refresh()  # builds the node table before the clock starts
    with calm_collector(collect=True):
        start = process_time()
        engine.apply(pods)
        engine.run_ready()
        spent = process_time() - start
    assert len(engine.bindings) == len(pods)
    return spent


if __name__ == "__main__":
    report_table(rows, marker=MARKER, description=__doc__)
