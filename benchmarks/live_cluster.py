"""Bindings a second on a real API server: ``gangsched schedule`` beside kube-scheduler.

    GANGSCHED_KUBE_BIN=DIR python -m benchmarks.live_cluster

Each scheduler starts with all pods waiting and its QPS at 5,000. It is timed from its first binding until the server
has the Scheduled event of every pod. Both log in as the administrator, whose requests skip RBAC and flow control.
The two take turns, and the result is the median ratio.
"""

import argparse
import statistics
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

from tests.scheduler.live.control_plane import ABSENT, INSTALLED, LEASES, ControlPlane, Process
from tests.scheduler.live.objects import nodes, pod

PODS, EVENTS = "/api/v1/namespaces/default/pods", "/api/v1/namespaces/default/events"


def wait_for(plane: ControlPlane, path: str, version: str, selector: str, count: int) -> float:
    """The time at which a watch has shown that many matching objects."""
    deadline = time.monotonic() + 600
    while time.monotonic() < deadline:
        for event, seen in plane.admin.watch(path, version, fieldSelector=selector):
            version = seen["metadata"]["resourceVersion"]
            count -= event == "ADDED"
            if not count:
                return time.monotonic()
    raise TimeoutError(f"{count} objects are missing in {path}")


def measure(plane: ControlPlane, start: Callable[[], Process], name: str, pods: int) -> float:
    """Pods a second."""
    for path in (PODS, EVENTS, LEASES):
        plane.delete(path)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(plane.create, (pod(f"p{index}", cpu="100m", schedulerName=name) for index in range(pods))))
    version = plane.admin.get(PODS, limit=1)["metadata"]["resourceVersion"]
    scheduler = start()
    first = wait_for(plane, PODS, version, "spec.nodeName!=", 1)
    last = wait_for(plane, EVENTS, version, "reason=Scheduled", pods)
    scheduler.crash()
    return pods / (last - first)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=200)
    parser.add_argument("--pods", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    if not INSTALLED:
        parser.error(ABSENT)
    if not 2 <= args.pods <= 40 * args.nodes:
        parser.error("--pods must be at least 2, and at most 40 a node")
    with tempfile.TemporaryDirectory() as folder, closing(ControlPlane(folder)) as plane:
        plane.start()
        plane.create(*nodes(args.nodes))
        gangsched = partial(plane.gangsched, "schedule", "--qps", "5000", "--burst", "5000", user="admin")
        kube = partial(plane.component, "kube-scheduler --kube-api-qps 5000 --kube-api-burst 5000")
        ratios = []
        for _ in range(args.rounds):
            ours = measure(plane, gangsched, "gangsched", args.pods)
            theirs = measure(plane, kube, "default-scheduler", args.pods)
            ratios.append(ours / theirs)
            print(f"pods/s: gangsched {ours:.0f}, kube-scheduler {theirs:.0f}; ratio {ratios[-1]:.2f}", flush=True)
        print(f"median ratio: {statistics.median(ratios):.2f}")


if __name__ == "__main__":
    main()
