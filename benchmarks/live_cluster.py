"""Bindings a second on a real API server: ``gangsched schedule`` against its own rate limit.

    GANGSCHED_KUBE_BIN=DIR python -m benchmarks.live_cluster

The scheduler starts with all pods waiting, its default QPS and burst, and the ServiceAccount of deploy/. The burst
would flatter it, so the clock runs from the binding that ends the burst to the last one. The result is the median
ratio of that rate to the QPS.
"""

import argparse
import statistics
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from itertools import islice

from gangsched.cli.live import schedule
from tests.scheduler.live.control_plane import ABSENT, EVENTS, INSTALLED, LEASES, PODS, ControlPlane
from tests.scheduler.live.objects import nodes, pod

DEFAULTS = {option.name: option.default for option in schedule.params}
QPS, BURST = float(str(DEFAULTS["qps"])), int(str(DEFAULTS["burst"]))


def binding_times(plane: ControlPlane, version: str) -> Iterator[float]:
    """The time at which a watch shows each binding."""
    deadline = time.monotonic() + 600
    while time.monotonic() < deadline:
        for event, seen in plane.admin.watch(PODS, version, fieldSelector="spec.nodeName!="):
            version = seen["metadata"]["resourceVersion"]
            if event == "ADDED":
                yield time.monotonic()
    raise TimeoutError("not every pod was bound")


def measure(plane: ControlPlane, pods: int) -> float:
    """Bindings a second, after the burst."""
    for path in (PODS, EVENTS, LEASES):
        plane.delete(path)
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(plane.create, (pod(f"p{index}", cpu="100m") for index in range(pods))))
    version = plane.admin.get(PODS, limit=1)["metadata"]["resourceVersion"]
    scheduler = plane.gangsched("schedule")
    times = list(islice(binding_times(plane, version), pods))[BURST:]
    scheduler.crash()
    return (len(times) - 1) / (times[-1] - times[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--nodes", type=int, default=200)
    parser.add_argument("--pods", type=int, default=3000)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    if not INSTALLED:
        parser.error(ABSENT)
    if not 2 * BURST <= args.pods <= 40 * args.nodes:
        parser.error(f"--pods must be at least {2 * BURST}, and at most 40 a node")
    with tempfile.TemporaryDirectory() as folder, closing(ControlPlane(folder)) as plane:
        plane.start()
        plane.create(*nodes(args.nodes))
        ratios = []
        for _ in range(args.rounds):
            rate = measure(plane, args.pods)
            ratios.append(rate / QPS)
            print(f"bindings/s: {rate:.0f} at a limit of {QPS:.0f}; ratio {ratios[-1]:.2f}", flush=True)
        print(f"median ratio: {statistics.median(ratios):.2f}")


if __name__ == "__main__":
    main()
