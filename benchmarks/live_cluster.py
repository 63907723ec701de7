"""Bindings a second on a real API server: ``gangsched schedule`` beside kube-scheduler.

    GANGSCHED_KUBE_BIN=DIR python -m benchmarks.live_cluster

Each scheduler starts with all pods waiting, and is timed from the first binding that a watch shows to the last.
"""

import argparse
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

from tests.scheduler.live.control_plane import ABSENT, INSTALLED, ControlPlane, Process
from tests.scheduler.live.objects import nodes, pod

PODS, EVENTS = "/api/v1/namespaces/default/pods", "/api/v1/namespaces/default/events"


def measure(plane: ControlPlane, start: Callable[[], Process], name: str, pods: int) -> tuple[float, int]:
    """Bindings a second, and the events that were written by the last binding."""
    for path in (PODS, EVENTS):
        plane.delete(path)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(plane.create, (pod(f"p{index}", cpu="100m", schedulerName=name) for index in range(pods))))
    version = plane.admin.get(PODS, limit=1)["metadata"]["resourceVersion"]
    scheduler, times = start(), {}
    while len(times) < pods:
        assert scheduler.poll() is None, scheduler.log.read_text()
        for _, seen in plane.admin.watch(PODS, version):
            version = seen["metadata"]["resourceVersion"]
            if seen.get("spec", {}).get("nodeName"):
                times.setdefault(seen["metadata"]["name"], time.monotonic())
            if len(times) == pods:
                break
    scheduler.crash()
    return (pods - 1) / (max(times.values()) - min(times.values())), len(plane.items(EVENTS))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=200)
    parser.add_argument("--pods", type=int, default=1000)
    args = parser.parse_args()
    if not INSTALLED:
        parser.error(ABSENT)
    if not 2 <= args.pods <= 40 * args.nodes:
        parser.error("--pods must be at least 2, and at most 40 a node")
    with tempfile.TemporaryDirectory() as folder, closing(ControlPlane(folder)) as plane:
        plane.start()
        plane.create(*nodes(args.nodes))
        ours, events = measure(plane, lambda: plane.gangsched("schedule"), "gangsched", args.pods)
        print(f"gangsched: {ours:.0f} pods/s, {events} events by then", flush=True)
        for label, flags in (("default QPS", ""), ("QPS 5000", "--kube-api-qps 5000 --kube-api-burst 5000")):
            start = partial(plane.component, f"kube-scheduler {flags}")
            rate, events = measure(plane, start, "default-scheduler", args.pods)
            print(f"kube-scheduler, {label}: {rate:.0f} pods/s, {events} events by then; ratio {ours / rate:.2f}")


if __name__ == "__main__":
    main()
